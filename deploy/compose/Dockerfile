# The image of one node: nats-server, the five services and the CLI. Build it from the root of the checkout:
#   docker build -f deploy/compose/Dockerfile -t quorate .
ARG BASE=debian:12-slim
ARG NODE=node:26-bookworm-slim

FROM ${NODE} AS build
# strip removes the debug symbols, which make up a fifth of the Node binary.
RUN apt-get update && apt-get install -y --no-install-recommends binutils
WORKDIR /opt/quorate
COPY . .
# Another Node or nats-server from a directory of the checkout: --build-arg BUNDLE="--node DIRECTORY --nats-server DIRECTORY"
ARG BUNDLE=
# The image gets only the bundles, their launchers, Node and nats-server, with their notices and SBOM. The build's tools
# and caches are removed in the same step, because Docker would otherwise copy all of them into a layer.
RUN node deploy/setup/setup.ts --build \
 && node deploy/package/image.ts /out $BUNDLE \
 && rm -rf node_modules .toolchain /root/.cache /root/.local /root/.npm

FROM ${BASE}
# Most fence agents call a program that their package only recommends: ipmitool or ssh. snmpget is left out because it
# pulls in all of Perl (50 MB), and so is the data that only fence_aws reads (76 MB). usr-is-merged is an empty package
# that keeps apt from choosing usrmerge, which also pulls in Perl.
RUN echo 'path-exclude=/usr/lib/python3/dist-packages/botocore/data/*' > /etc/dpkg/dpkg.cfg.d/quorate \
 && apt-get update \
 && apt-get install -y --no-install-recommends fence-agents ipmitool iproute2 libatomic1 libvirt-clients nftables openssh-client perl-base usr-is-merged util-linux \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /out/programs /opt/quorate
COPY --from=build /out/documents /usr/share/doc/quorate
RUN ln -s /opt/quorate/packages/cli/bin/quorate /usr/local/bin/quorate \
 && ln -s quorate /usr/local/bin/corolistener \
 && ln -s quorate /usr/local/bin/corosync-quorumtool \
 && ln -s /opt/quorate/node /usr/local/bin/node
COPY deploy/compose/healthy.mjs /opt/quorate/
# With this set, commands that need the Debian package and systemd report that, and a libvirt that is not visible from
# the container is not assumed to be absent.
ENV QUORATE_IN_CONTAINER=1
ENTRYPOINT ["quorate"]
CMD ["node", "run"]
