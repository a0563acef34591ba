#!/usr/bin/env bash
# guest_root.sh FOLDER - makes what _guest.py boots, from Debian's packages, in an empty folder:
#
#   vmlinuz, initrd.img, root.img   Debian 12 with systemd, Docker, PostgreSQL and Mosquitto
#   base/                           a minimal Debian 12, in place of the image debian:12-slim
#   haproxy.tar                     what the image haproxy:2.8 adds to that, with Debian's HAProxy
set -eu
cd "$1"

# shellcheck disable=SC2016 # apt expands it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Codename: bookworm' |
    head -n 1)

install_into() { # system, packages
    # shellcheck disable=SC2016 # the inner shell expands them
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
        unshare --pid --mount --fork sh -c 'mount -t proc proc "$0/proc" &&
            exec chroot "$0" apt-get install -y --no-install-recommends "$@"' "$@"
    rm -f "$1"/var/cache/apt/archives/*.deb
}

debootstrap --variant=minbase bookworm base ${mirror:+"$mirror"}
rm -rf base/var/cache/apt/archives/*.deb base/usr/share/{doc,info,locale}/*
printf '#!/bin/sh\nexit 101\n' >base/usr/sbin/policy-rc.d # no service starts, as in Debian's image
chmod +x base/usr/sbin/policy-rc.d
echo force-unsafe-io >base/etc/dpkg/dpkg.cfg.d/unsafe-io
apt-config dump | grep -i '^Acquire::.*Proxy' >base/etc/apt/apt.conf.d/proxy || true
chroot base apt-get update

cp -a base haproxy
touch started
install_into haproxy haproxy
(cd haproxy && find etc usr -cnewer ../started -print0 |
    tar --null --no-recursion -T - -cf ../haproxy.tar)

cp -a base root
install_into root systemd-sysv udev dbus linux-image-cloud-amd64 apparmor docker.io curl openssl \
    python3 postgresql mosquitto mosquitto-clients
chroot root systemctl disable postgresql mosquitto apt-daily.timer apt-daily-upgrade.timer
rm root/usr/sbin/policy-rc.d
echo guest >root/etc/hostname
echo '127.0.0.1 localhost guest' >root/etc/hosts
: >root/etc/resolv.conf

# The agent runs each line from the host as a shell command, and answers with the exit code and the
# output. Commands and output are in base64.
cat >root/usr/local/sbin/agent <<'END'
#!/bin/bash
until [ -e /dev/virtio-ports/agent ]; do sleep 1; done
exec 3<>/dev/virtio-ports/agent
while read -r command <&3; do
    bash -ec "$(base64 -d <<<"$command")" >/run/output 2>&1 </dev/null 3>&-
    echo "$? $(base64 -w0 /run/output)" >&3
done
END
chmod +x root/usr/local/sbin/agent
cat >root/etc/systemd/system/agent.service <<'END'
[Unit]
After=docker.service
[Service]
User=root
WorkingDirectory=/root
ExecStart=/usr/local/sbin/agent
[Install]
WantedBy=multi-user.target
END
chroot root systemctl enable agent

cp -L root/vmlinuz root/initrd.img .
mke2fs -q -t ext4 -d root root.img 8G
rm -rf --one-file-system root haproxy started
