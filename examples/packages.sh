# packages.sh - prepares a build: installs the missing dependencies, and removes build folders that
# no longer fit them. Source it in the top directory of the sources:
#
#   . examples/packages.sh
#   install_packages gcc cmake pkg-config || exit $?
#
# The arguments are Debian's package names. If none is missing, no package manager is called. With
# apt, installs what is missing without questions and recommends, as root or through sudo, and
# returns 1 if apt fails. Returns 2 and prints what to do if it cannot install them: without root
# and sudo, with another package manager, or if a version is too old. Set PACKAGES_LOG to a file for
# apt's output; its end is shown if apt fails. An old Node.js or Python causes only a warning,
# because weft builds and runs without the clients in those languages.

# shellcheck disable=SC2034 # for the scripts that source this one
PACKAGES_TO_BUILD="gcc binutils cmake make pkg-config libc6-dev libzmq3-dev libczmq-dev
    libcjson-dev libsodium-dev libssl-dev libpcre2-dev libsmartcols-dev node-llhttp"

# Each row has a dependency's name for apt, how packages_probe finds it (KIND:NAME[:MINIMUM]), and
# its names for dnf, zypper and pacman. "=" repeats the previous name, and "-" means no package. Of
# two names for apt, the first that it offers is installed.
PACKAGES_TABLE='
gcc                  compiler:cc:16         gcc                =                =
cmake                cmake:cmake:4.4        cmake              =                =
make                 program:make           make               =                =
pkg-config           program:pkg-config     pkgconf-pkg-config pkg-config       pkgconf
libc6-dev            header:stdio.h         glibc-devel        =                glibc
libzmq3-dev          library:libzmq         zeromq-devel       =                zeromq
libczmq-dev          library:libczmq        czmq-devel         =                -
libcjson-dev         library:libcjson       cjson-devel        cJSON-devel      cjson
libsodium-dev        library:libsodium      libsodium-devel    =                libsodium
libssl-dev           library:openssl:3.0    openssl-devel      libopenssl-devel openssl
libpcre2-dev         library:libpcre2-8     pcre2-devel        =                pcre2
libsmartcols-dev     library:smartcols      libsmartcols-devel =                util-linux-libs
libllhttp-dev,node-llhttp llhttp:llhttp     llhttp-devel       =                llhttp
libcurl4-openssl-dev library:libcurl:7.81   libcurl-devel      =                curl
ninja-build          program:ninja          ninja-build        ninja            =
binutils             program:readelf        binutils           =                =
git                  program:git            git                =                =
curl                 program:curl           curl               =                =
openssl              program:openssl        openssl            =                =
ca-certificates      program:update-ca-certificates,update-ca-trust ca-certificates = =
procps               program:ps             procps-ng          procps           procps-ng
iproute2             program:ip             iproute            iproute2         =
nftables             program:nft            nftables           =                =
util-linux           program:unshare        util-linux         =                =
php-cli              program:php            php-cli            =                php
nodejs               node:node:26           nodejs             =                =
node-ws              file:/usr/share/nodejs/ws -               =                =
python3              python3:python3:3.11   python3            =                python
python3-zmq          python:zmq             python3-zmq        python3-pyzmq    python-pyzmq
python3-jwt          python:jwt             python3-jwt        python3-PyJWT    python-pyjwt
python3-cryptography python:cryptography    python3-cryptography =              python-cryptography
python3-jsonschema   python:jsonschema      python3-jsonschema =                python-jsonschema'

PACKAGES_CONTAINER="use the container image (docs/install.md#containers)"

packages_has() { command -v "$1" >/dev/null 2>&1; }

packages_in_dpkg() {
    [ "$(dpkg-query -W -f '${db:Status-Status}\n' "$1" 2>/dev/null | head -n 1)" = installed ]
}

packages_need_debian() {
    packages_in_dpkg apt && return
    echo "$0 needs Debian; docs/install.md has the other ways to install weft." >&2
    return 2
}

# packages_probe KIND NAME - succeeds if the dependency is present. Prints its version if known.
packages_probe() {
    case $1 in
        program) PATH=$PATH:/usr/sbin:/sbin; packages_has "${2%,*}" || packages_has "${2#*,}" ;;
        compiler) ${CC:-cc} -dumpversion ;;
        cmake) packages_has cmake && cmake --version | sed -n '1s/^[^0-9]*//p' ;;
        header) echo "#include <$2>" | ${CC:-cc} -E - >/dev/null ;;
        library) pkg-config --modversion "$2" ;;
        node) "${WEFT_NODE:-node}" --version ;;
        python3) packages_probe python 'unittest, platform; print(platform.python_version())' ;;
        python) "${WEFT_PYTHON:-/usr/bin/python3}" -c "import $2" ;; # as the tests do
        file) [ -e "$2" ] ;;
        llhttp) # as in packaging/cmake/WeftLlhttp.cmake
            [ -e build/llhttp/src/llhttp.c ] || [ -e /usr/share/llhttp/llhttp.c ] ||
                packages_probe header llhttp.h ;;
        debian) packages_in_dpkg "$2" || { [ "$manager" != apt ] && packages_has "$2"; } ;;
    esac
}

# Sets $missing to the names that $manager has for the missing ones of these dependencies, and
# $unpackaged to those for which it has none. Fails if one is too old, except for the clients'
# interpreters, which $outdated describes.
packages_find_missing() {
    missing='' unpackaged='' outdated=''
    for package in "$@"; do
        while read -r apt probe dnf zypper pacman; do
            case ,$apt, in *,"$package",*) break ;; esac
        done <<END
$PACKAGES_TABLE
$package debian:$package - - -
END
        IFS=: read -r kind name minimum <<END
$probe
END
        if version=$(packages_probe "$kind" "$name" 2>/dev/null); then
            [ -n "$minimum" ] || continue
            printf '%s\n' "$minimum" "${version#v}" | sort -cV 2>/dev/null && continue
            problem="needs $name $minimum or later, but this system has $version"
            case $kind in node | python3)
                outdated="${outdated:+$outdated; }the client $problem"
                continue
            esac
            echo "weft $problem; upgrade it (docs/install.md#requirements), or" \
                "$PACKAGES_CONTAINER." >&2
            return 2
        fi
        [ "$zypper" != = ] || zypper=$dnf
        [ "$pacman" != = ] || pacman=$zypper
        case $manager in
            apt) package=$(packages_choose "$apt") ;;
            dnf) package=$dnf ;;
            zypper) package=$zypper ;;
            pacman) package=$pacman ;;
            *) package=- ;;
        esac
        if [ "$package" = - ]; then
            unpackaged="$unpackaged $name"
        else
            missing="$missing $package"
        fi
    done
}

# packages_choose NAME[,NAME] - prints the only name, or the first that apt offers, or "-".
packages_choose() {
    case $1 in *,*) ;; *) echo "$1" && return ;; esac
    for candidate in "${1%,*}" "${1#*,}"; do
        case $(LC_ALL=C apt-cache policy "$candidate" 2>/dev/null) in
            *Candidate:\ [0-9]*) echo "$candidate" && return ;;
        esac
    done
    echo -
}

packages_run() {
    if [ -n "${PACKAGES_LOG:-}" ]; then
        "$@" >>"$PACKAGES_LOG" 2>&1 </dev/null || { tail -n 30 "$PACKAGES_LOG" >&2; return 1; }
    else
        "$@" </dev/null || return 1
    fi
}

# Prints what the user has to do about $missing and $unpackaged.
packages_advise() {
    case $manager in
        apt) command="apt-get update && apt-get install -y --no-install-recommends" ;;
        dnf | zypper) command="$manager install" ;;
        pacman) command="pacman -S --needed" ;;
        *) echo "This system lacks$unpackaged and has no apt, dnf, zypper or pacman;" \
               "install what is missing, or $PACKAGES_CONTAINER."
           return ;;
    esac
    [ -z "$missing" ] || printf '%s\n%s\n' \
        "Packages are missing, and installing them needs root. Run this, then try again:" \
        "$command$missing"
    [ -z "$unpackaged" ] ||
        echo "No $manager package is known for:$unpackaged. See docs/install.md#requirements."
    case $missing$unpackaged in *llhttp*)
        echo "If this system has no llhttp package, get its release sources, then try again:"
        echo "git clone --depth 1 -b release/v9.4.2 https://github.com/nodejs/llhttp" \
            "'$PWD/build/llhttp'"
    esac
}

# Keeps Debian's PostgreSQL from creating and starting a system-wide database, because the tests
# start their own. The setting is removed when the calling subshell ends.
packages_omit_database() {
    setting=/etc/postgresql-common/createcluster.d/weft-tests.conf
    trap '$as_root rm -f "$setting"' EXIT
    $as_root mkdir -p "${setting%/*}" &&
        echo "create_main_cluster = false" | $as_root tee "$setting" >/dev/null
}

packages_warn() { [ -z "$outdated" ] || echo "Warning: $outdated." >&2; }

install_packages() ( # a subshell, so that the caller keeps its variables
    [ "$(uname -s)" = Linux ] || {
        echo "weft runs only on Linux; on $(uname -s), $PACKAGES_CONTAINER." >&2
        return 2
    }
    # Other distributions package apt too, so it counts only if it manages itself.
    for manager in apt dnf zypper pacman none; do
        case $manager in
            apt) packages_has apt-get && packages_in_dpkg apt && break ;;
            *) packages_has "$manager" && break ;;
        esac
    done
    packages_find_missing "$@" || return 2
    [ -n "$missing$unpackaged" ] || { packages_warn; return 0; }
    [ "$manager" = apt ] || { packages_advise >&2; return 2; }
    if [ "$(id -u)" -eq 0 ]; then
        as_root=
    elif packages_has sudo && { sudo -n true 2>/dev/null || [ -t 0 ]; }; then
        as_root=sudo
    else
        packages_advise >&2
        return 2
    fi
    packages_run $as_root apt-get -q -o DPkg::Lock::Timeout=120 update || return 1
    packages_find_missing "$@" || return 2 # only now does apt know what it offers
    if [ -n "$missing" ]; then
        echo "Installing with apt:$missing"
        case "$missing " in *" postgresql "*) packages_omit_database || return 1 ;; esac
        # shellcheck disable=SC2086 # a list of words on purpose
        packages_run $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y \
            -o DPkg::Lock::Timeout=120 install --no-install-recommends $missing || return 1
    fi
    packages_find_missing "$@" || return 2 # apt's version may be too old
    packages_warn
    missing=
    [ -z "$unpackaged" ] || { packages_advise >&2; return 2; }
)

# remove_stale_build FOLDER [COMPILER] - removes a build folder that was configured with another
# compiler, or for sources elsewhere. CMake would keep that compiler and its old version, or refuse
# the folder. COMPILER is for a preset that names one. Its path must match too, because CMake
# otherwise starts again without the preset's other variables.
remove_stale_build() (
    cache=$1/CMakeCache.txt compiler=${2:-${CC:-cc}}
    [ -e "$cache" ] || return 0
    version=$($compiler -dumpfullversion 2>/dev/null || $compiler -dumpversion) || return 0
    recorded() { sed -n "s/^set($2 \"\(.*\)\")$/\1/p" "$1"/CMakeFiles/*/CMakeCCompiler.cmake; }
    old_path=$(recorded "$1" CMAKE_C_COMPILER 2>/dev/null | sort -u)
    old_version=$(recorded "$1" CMAKE_C_COMPILER_VERSION 2>/dev/null | sort -u)
    # shellcheck disable=SC3013 # dash has -ef too
    if [ ! "$(sed -n 's/^CMAKE_HOME_DIRECTORY:INTERNAL=//p' "$cache")" -ef . ]; then
        reason="for sources in another directory"
    elif [ ! -x "$old_path" ] || [ "$old_version" != "$version" ] ||
        [ "$old_path" != "$(command -v "${2:-$old_path}")" ]; then
        reason="with another compiler than $compiler $version"
    else
        return 0
    fi
    echo "Removing $1, which was configured $reason."
    rm -rf "$1"
)
