# The deb and the rpm. The script beside this file sets the variables and makes the sources.
name: ticketing
version: ${RELEASE}
version_schema: none
arch: ${ARCH}
section: net
description: Lock server with leases, fair queues and fencing tokens
homepage: https://${NAME}
maintainer: The Ticketing authors <https://${NAME}>
license: Apache-2.0

contents:
  - {src: "linux_${ARCH}/ticketing", dst: /usr/bin/ticketing, expand: true}
  - {src: ticketing.service, dst: /usr/lib/systemd/system/ticketing.service}
  # dpkg would ask about an edited conffile at an upgrade, and offer to replace a node's settings. So the deb has only a
  # template, which after-install copies once. rpm never asks.
  - {dst: /etc/ticketing, type: dir, packager: deb}
  - {src: common/deploy/ticketing.env, dst: /usr/share/ticketing/ticketing.env}
  - {src: common/deploy/ticketing.env, dst: /etc/ticketing/ticketing.env, type: config|noreplace, file_info: {mode: 0600}, packager: rpm}
  - {src: common/deploy/ticketing-check, dst: /usr/sbin/ticketing-check, file_info: {mode: 0755}}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/ticketing.conf, type: config|noreplace, file_info: {mode: 0644}}
  - {src: ticketing.1.gz, dst: /usr/share/man/man1/ticketing.1.gz}
  - {src: common/completions/ticketing.bash, dst: /usr/share/bash-completion/completions/ticketing}
  - {src: common/completions/ticketing.fish, dst: /usr/share/fish/vendor_completions.d/ticketing.fish}
  - {src: common/completions/ticketing.zsh, dst: /usr/share/zsh/vendor-completions/_ticketing, packager: deb}
  - {src: common/completions/ticketing.zsh, dst: /usr/share/zsh/site-functions/_ticketing, packager: rpm}
  - {src: common, dst: /usr/share/doc/ticketing, type: tree}

scripts:
  postinstall: after-install
  preremove: before-remove
  postremove: after-remove

# For useradd. A client needs no systemd; the unit needs 247, for LoadCredential.
deb:
  breaks: [systemd (<< 247)]
overrides:
  deb: {depends: [passwd], suggests: [systemd (>= 247)]}
  rpm: {depends: [/usr/sbin/useradd, /usr/sbin/groupadd], conflicts: [systemd < 247]}
rpm:
  buildhost: localhost
