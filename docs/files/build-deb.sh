set -eu
umask 022
install -D -m 755 raftkv pkg/usr/bin/raftkv
mkdir -p pkg/DEBIAN pkg/usr/lib/systemd/system pkg/etc/needrestart/conf.d
cat >pkg/DEBIAN/control <<EOF
Package: raftkv
Version: $VERSION
Architecture: $(dpkg --print-architecture)
Maintainer: Operations <ops@example.com>
Description: key-value store
EOF
cat >pkg/usr/lib/systemd/system/raftkv.service <<'EOF'
[Unit]
Wants=network-online.target
After=network.target network-online.target

[Service]
Type=notify
User=raftkv
Environment=RAFTKV_NO_UPGRADE=1
EnvironmentFile=-/etc/default/raftkv
ExecStart=/usr/bin/raftkv $ARGS
StateDirectory=raftkv
StateDirectoryMode=0700
UMask=0077
WorkingDirectory=/var/lib/raftkv
AmbientCapabilities=CAP_NET_BIND_SERVICE
ProtectSystem=strict
Restart=always
RestartSec=5s
TimeoutStartSec=40min

[Install]
WantedBy=multi-user.target
EOF
cat >pkg/etc/needrestart/conf.d/raftkv.conf <<'EOF'
$nrconf{override_rc}{qr(^raftkv\.service$)} = 0;
EOF
echo /etc/needrestart/conf.d/raftkv.conf >pkg/DEBIAN/conffiles
cat >pkg/DEBIAN/postinst <<'EOF'
#!/bin/sh -e
[ "$1" = configure ] && [ -z "$DPKG_ROOT" ] || exit 0
getent passwd raftkv >/dev/null || useradd --system --user-group raftkv
[ ! -d /run/systemd/system ] || systemctl daemon-reload
EOF
cat >pkg/DEBIAN/prerm <<'EOF'
#!/bin/sh -e
[ "$1" = remove ] && [ -z "$DPKG_ROOT" ] || exit 0
[ ! -d /run/systemd/system ] || systemctl stop raftkv
! command -v systemctl >/dev/null || systemctl --no-reload disable raftkv
EOF
cat >pkg/DEBIAN/postrm <<'EOF'
#!/bin/sh -e
[ "$1" = remove ] && [ -z "$DPKG_ROOT" ] || exit 0
[ ! -d /run/systemd/system ] || systemctl daemon-reload
EOF
chmod 755 pkg/DEBIAN/postinst pkg/DEBIAN/prerm pkg/DEBIAN/postrm
dpkg-deb --root-owner-group -Zgzip --build pkg "raftkv_$VERSION.deb"
