# One node of a cluster: nats-server, the five services and the command line. Build it from the root of the checkout:
#   docker build -f deploy/compose/Dockerfile -t quorate .
ARG BASE=debian:12-slim
ARG NODE=node:26-bookworm-slim

FROM ${NODE} AS build
WORKDIR /opt/quorate
COPY . .
RUN node deploy/setup/setup.mjs --build
# What runs, and nothing else: the bundles, their launchers, Node.
RUN deploy/package/programs.sh /out
# A fifth of Node is names for debuggers.
RUN apt-get update && apt-get install -y --no-install-recommends binutils && strip /out/node

FROM ${BASE}
# Most fence agents start a program that their package only recommends: ipmitool or ssh. Left out are snmpget, which brings
# all of Perl (50 MB), and what fence_aws alone reads (76 MB). usr-is-merged is empty, and keeps apt from choosing usrmerge,
# which brings Perl too.
RUN echo 'path-exclude=/usr/lib/python3/dist-packages/botocore/data/*' > /etc/dpkg/dpkg.cfg.d/quorate \
 && apt-get update \
 && apt-get install -y --no-install-recommends fence-agents ipmitool iproute2 libatomic1 libvirt-clients nats-server nftables openssh-client perl-base usr-is-merged util-linux \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /out /opt/quorate
RUN ln -s /opt/quorate/packages/cli/bin/quorate /usr/local/bin/quorate \
 && ln -s quorate /usr/local/bin/corolistener \
 && ln -s quorate /usr/local/bin/corosync-quorumtool \
 && ln -s /opt/quorate/node /usr/local/bin/node
# Where the health check in the compose.yaml of version 998cd12 looks for Node.
RUN mkdir -p /opt/quorate/.toolchain/node_modules/.bin && ln -s /opt/quorate/node /opt/quorate/.toolchain/node_modules/.bin/
COPY deploy/compose/healthy.mjs /opt/quorate/
# Commands that need the package and systemd say so, and a libvirt that is out of sight does not count as absent.
ENV QUORATE_IN_CONTAINER=1
ENTRYPOINT ["quorate"]
CMD ["node", "run"]
