# rpm.ts defines the macros, and has laid out the files.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio
%global _binary_filedigest_algorithm 8
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: quorate
Version: %{quorate_version}
Release: 1
Summary: High availability for virtual-machine hosts
License: LicenseRef-Proprietary
AutoReqProv: no
Provides: %{bundled} %{features}
Requires: glibc >= %{glibc_version}, libatomic, libgcc, libstdc++, iproute, nftables >= 1:1.0.6, systemd, util-linux
Requires: perl-interpreter, perl(Errno), perl(Fcntl), perl(IO::Select), perl(IO::Socket::INET), perl(POSIX), perl(Socket)

%description
Hosts watch each other. When one dies, the others agree on a master, which takes
the cluster's address, starts the management service and the virtual machines of
the dead host, and distributes the configuration.

%install
mkdir -p %{buildroot}
cp -al %{tree}/. %{buildroot}

%pre
@PREINST@

%post
systemd-sysusers quorate.conf
# `quorate upgrade --back` needs this package's file later, and rpm cannot rebuild it. The package manager has it open now.
mkdir -p /var/cache/quorate/packages && cd /var/cache/quorate/packages || exit 0
for file in /proc/$PPID/fd/*; do
  [ -f "$file" ] && head -c 96 "$file" | grep -qaF "$(echo quorate-%{version} | cut -c 1-65)" || continue
  cp "$file" installed.new && sync installed.new && mv -f installed.new installed.rpm
done
exit 0

%posttrans
# The old version's files are gone by now. A service that the administrator has stopped stays stopped.
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
# This only reads the files again, and changes no connection.
! systemctl --quiet is-active NetworkManager.service || nmcli general reload conf || true
for unit in quorate quorate-witness; do
  ! systemctl --quiet is-active $unit.service || systemctl restart $unit.service
done

%preun
if [ "$1" = 0 ]; then set -- remove; else set -- upgrade; fi
@PRERM@
systemctl --quiet disable quorate.service quorate-gates.service quorate-witness.service || true

%postun
[ "$1" != 0 ] || rm -rf /var/cache/quorate/compile /var/cache/quorate/packages
[ ! -d /run/systemd/system ] || systemctl daemon-reload

%files
%defattr(-,root,root,-)
%dir /etc/quorate
%dir /var/cache/quorate
/usr/bin/*
/usr/lib/quorate
/usr/lib/firewalld/services/*
/usr/lib/NetworkManager/conf.d/*
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/bash-completion/completions/*
/usr/share/doc/quorate
/usr/share/fish/vendor_completions.d/*
/usr/share/man/man?/*
/usr/share/zsh/site-functions/*
