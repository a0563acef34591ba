#!/usr/bin/env bash
# machine.sh - the packages on a fresh Debian, of the release that this machine has. With nothing
# else installed, three nodes run and the quick start works. Then weft-hooks asks a shop, a
# device's message passes accounts, archive and bridge, and programs are built with libweft-dev.
# Removing all leaves the configuration only, and purging nothing.
#
# The nodes have a network of their own, so their fixed ports are free. WEFT_BUILD is the build to
# make packages of, or WEFT_PACKAGES a folder that has them.
set -eu

if [ "$(id -u)" -ne 0 ] || ! type -P debootstrap >/dev/null; then
    echo "SKIPPED: this needs root and debootstrap"
    exit 77
fi
place=$(mktemp -d "${TMPDIR:-/tmp}/weft-machine-XXXXXX")
trap 'rm -rf --one-file-system "$place"' EXIT
root=$place/root
environment=(PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive)

quietly() { # runs a command; shows what it printed only if it fails
    "$@" >"$place/last.log" 2>&1 </dev/null || {
        tail -n 40 "$place/last.log"
        echo "FAILED: $*"
        exit 1
    }
}

inside() { # runs a command in the new system
    quietly env -i "${environment[@]}" chroot "$root" "$@"
}

install_inside() { # packages; the shell there finds those made here by a pattern
    inside sh -c "apt-get install -y --no-install-recommends $*"
}

files() { # lists the new system's files, without those of the package manager
    local others='\./(var/(lib/(dpkg|apt)|cache|log)|packages|tmp|run|proc|dev)'
    (cd "$root" && find . -xdev -regextype egrep -regex "$others" -prune -o -print | sort)
}

leftover() { # what is there, and was not before
    files | comm -13 "$place/before" - | tr '\n' ' '
}

is_only() { # claim, what must be left
    local left
    left=$(leftover)
    [ "$left" = "$2" ] || { echo "FAILED: $1: $left"; exit 1; }
}

packages=${WEFT_PACKAGES:-$place/packages}
if [ -z "${WEFT_PACKAGES:-}" ]; then
    quietly "$WEFT_SOURCE/packaging/bridge/modules.sh" "$WEFT_BUILD/packaging/weft-bridge"
    quietly cpack --config "$WEFT_BUILD/CPackConfig.cmake" -B "$packages"
fi
. /etc/os-release # packages are for the release that they are built on
quietly debootstrap --variant=minbase "$VERSION_CODENAME" "$root"
mkdir "$root/packages" "$root/packages/examples"
cp "$packages"/*.deb "$root/packages/"
cp "$WEFT_SOURCE"/examples/{*.c,*.sh,hooks/shop.php,accounts/weftd.json} "$root/packages/examples/"
cp "$WEFT_SOURCE/tests/install/machine_inside.sh" "$root/packages/"
quietly chroot "$root" ldconfig
inside touch /etc/.pwd.lock /etc/passwd- /etc/group- /etc/shadow- /etc/gshadow- /etc/subuid- \
    /etc/subgid- # copies that any change of a user makes
files >"$place/before"

run_inside() { # part: of machine_inside.sh, in namespaces that end all its processes with it
    env -i "${environment[@]}" unshare --net --pid --mount --fork bash -c '
        ip link set lo up && mount -t proc proc "$1/proc" &&
            exec chroot "$1" bash /packages/machine_inside.sh "$2"' - "$root" "$1" </dev/null
}

install_inside '/packages/weft_*.deb'
run_inside nodes
install_inside '/packages/weft-hooks_*.deb' php-cli
run_inside hooks
inside apt-get purge -y weft-hooks php-cli sensible-utils # PHP brings it, and apt would keep it
install_inside gcc libc6-dev pkg-config '/packages/libweft*.deb'
run_inside programs

inside apt-get remove -y weft libweft0 gcc libc6-dev pkg-config
inside apt-get autoremove -y --purge # what they had brought
is_only "removing leaves more than configuration and topics" \
    "./etc/weft ./etc/weft/weft.json ./var/lib/weft ./var/lib/weft/topics \
./var/lib/weft/topics.sessions ./var/lib/weft/topics.state "
grep -q '^weft:' "$root/etc/passwd" || { echo "FAILED: removing takes the user away"; exit 1; }
inside install -o weft -g weft -D /dev/null /var/lib/weft/shared
inside apt-get purge -y weft
is_only "purging leaves something" ""
! grep -q '^weft:' "$root/etc/passwd" || { echo "FAILED: purging leaves the user"; exit 1; }
install_inside '/packages/weft_*.deb'
inside install -o weft -g weft /dev/null /etc/weft/users
inside apt-get purge -y weft
grep -q '^weft:' "$root/etc/passwd" || { echo "FAILED: the next user may own the hashes"; exit 1; }

# These come last, because Python and Node.js leave files of their own.
install_inside '/packages/weft_*.deb /packages/weft-[ab]*.deb /packages/python3-weft_*.deb'
run_inside services
inside apt-get purge -y weft-accounts weft-archive weft-bridge python3-weft
left=$(leftover | tr ' ' '\n' | grep -E 'weft-|dist-packages/weft' | grep -vE -- '-(wal|shm)$' |
    xargs)
[ "$left" = "./etc/weft-accounts ./etc/weft-accounts/password ./var/lib/weft-accounts \
./var/lib/weft-accounts/accounts.db ./var/lib/weft-archive ./var/lib/weft-archive/archive.db" ] ||
    { echo "FAILED: purging must leave exactly the secrets and databases: $left"; exit 1; }
[ "$(grep -o '^weft-[a-z]*' "$root/etc/passwd" | sort | xargs)" = "weft-accounts weft-archive" ] ||
    { echo "FAILED: purging must leave exactly the users who own files"; exit 1; }
echo "a fresh Debian runs a mesh, builds programs, and is clean afterwards"
