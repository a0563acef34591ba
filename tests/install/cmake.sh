#!/usr/bin/env bash
# cmake.sh - uses libweft from projects of their own, in folders that are empty before: once as it
# is installed (find_package), once built from a git URL (FetchContent). WEFT_BUILD is the build to
# install from.
set -eu

place=$(mktemp -d "${TMPDIR:-/tmp}/weft-cmake-XXXXXX")
trap 'rm -rf "$place"' EXIT
cd "$place"

fail() {
    echo "FAILED: $*"
    exit 1
}

quietly() { # runs a command; shows what it printed only if it fails
    "$@" >last.log 2>&1 || { cat last.log; fail "$*"; }
}

# A program with names that libweft uses inside, and with a header that is named like one of its.
mkdir app
cat >app/main.c <<'END'
#include "options.h"
#include <stdio.h>
#include <string.h>
#include <weft.h>
int options_are_good(void) { return APP; }
int dial_begin(void) { return APP; }
int main(int count, char **words)
{
    printf("%s\n", weft_version());
    if (count != 2 || strcmp(words[1], weft_version()) != 0)
        return 1;
    return options_are_good() + dial_begin();
}
END
mkdir app/include && echo '#define APP 0' >app/include/options.h
version=$("$WEFT_BIN/weftctl" --version | cut -d ' ' -f 2)

# ---- installed -----------------------------------------------------------------------------------

quietly cmake --install "$WEFT_BUILD" --prefix "$place/usr"
mkdir installed
cat >installed/CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.18)
project(installed LANGUAGES C)
find_package(weft 0.1 REQUIRED)
add_executable(app ../app/main.c)
target_include_directories(app PRIVATE ../app/include)
target_link_libraries(app PRIVATE weft::weft)
END
quietly cmake -S installed -B installed/build "-DCMAKE_PREFIX_PATH=$place/usr"
quietly cmake --build installed/build
installed/build/app "$version" || fail "the program with the installed library"
ldd installed/build/app | grep -q "$place/usr" || fail "it does not use the installed library"

# ---- from a git URL ------------------------------------------------------------------------------

# The URL leads to a repository with the sources as they are now, committed or not.
mkdir origin
tar -C "$WEFT_SOURCE" --exclude=./build --exclude=./.git -c . | tar -C origin -x
quietly git -C origin -c init.defaultBranch=main init
quietly git -C origin add -A
quietly git -C origin -c user.name=test -c user.email=test@localhost commit -q -m all

# Of the libraries that weft's programs need, only libzmq and libsodium are there.
cat >pkg-config <<END
#!/bin/sh
case "\$*" in *czmq* | *cjson* | *pcre2* | *smartcols* | *websockets* | *uv*) exit 1 ;; esac
exec $(type -P pkg-config) "\$@"
END
chmod +x pkg-config

# The project notes its variables, and all its targets, before weft comes and afterwards.
mkdir fetched
cat >fetched/CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(fetched LANGUAGES C)
include(CTest)
include(FetchContent)
FetchContent_Declare(weft GIT_REPOSITORY "${URL}" GIT_TAG main)
get_cmake_property(names VARIABLES)
foreach(name IN LISTS names)
  set("before_${name}" "${${name}}")
endforeach()
FetchContent_MakeAvailable(weft)
get_cmake_property(after VARIABLES)
foreach(name IN LISTS after)
  if(name MATCHES "^(before_.*|name|names|CMAKE_MATCH_.*|CMAKE_PROJECT_VERSION.*)$")
    continue() # the loop's own; and what each project() sets
  elseif(NOT name IN_LIST names AND name MATCHES "^(CMAKE|BUILD|CPACK)_")
    message(SEND_ERROR "weft has set ${name} to '${${name}}'")
  elseif(name IN_LIST names AND NOT "${before_${name}}" STREQUAL "${${name}}")
    message(SEND_ERROR "weft has changed ${name} from '${before_${name}}' to '${${name}}'")
  endif()
endforeach()
add_executable(app ../app/main.c)
target_include_directories(app PRIVATE ../app/include)
target_link_libraries(app PRIVATE weft::weft)
install(TARGETS app)
END

fetch() { # more options
    quietly cmake -S fetched -B build "-DURL=file://$place/origin" \
        "-DPKG_CONFIG_EXECUTABLE=$place/pkg-config" "$@"
    quietly cmake --build build -j 2
    build/app "$version" || fail "the program with the library built in its project: $*"
}

fetch
ctest --test-dir build -N | grep -q 'Total Tests: 0' || fail "weft adds its tests"
built=$(find build -type f -perm -u+x ! -path '*-src/*' ! -path '*/CMakeFiles/*' -printf '%f ')
[ "$built" = "app " ] || fail "more than the library was built: $built"
quietly cmake --install build --prefix "$place/own"
[ "$(cd own && find . -type f)" = ./bin/app ] || fail "weft installs something of its own"

fetch -DBUILD_SHARED_LIBS=ON
ldd build/app | grep -q libweft || fail "BUILD_SHARED_LIBS does not give the shared library"
echo "libweft $version is found, and built, by other projects"
