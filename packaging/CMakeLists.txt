# What is installed beside programs and library: man pages and completions. And the Debian packages
# that `cpack` makes of a release build:
#
#     weft           the programs, the service, an example configuration
#     weft-hooks     the same for weft-hooks, which depends on libcurl
#     weft-accounts  the same for examples/accounts
#     weft-archive   the same for examples/archive
#     weft-bridge    the same for examples/bridge, after the target weft_bridge_modules is built
#     python3-weft   the Python client
#     libweft0       the C client
#     libweft-dev    its headers, for C and C++, with pkg-config and CMake
#
# dpkg-shlibdeps finds the dependencies of the compiled programs.

find_program(WEFT_PYTHON NAMES python3 PATHS /usr/bin NO_DEFAULT_PATH)
if(NOT WEFT_PYTHON OR CMAKE_CROSSCOMPILING)
  message(STATUS "No man pages, completions and packages: they need python3, and programs that run "
    "on this machine")
  return()
endif()
set(WEFT_MAINTAINER "The weft authors <authors@weft.invalid>" CACHE STRING
  "Who answers for the packages")

# ---- man pages and completions, made from the programs' --help ----

set(out "${CMAKE_CURRENT_BINARY_DIR}")
set(pages man8/weftd.8.gz man1/weftctl.1.gz man1/weftbench.1.gz man1/weftsim.1.gz)
set(documents ${pages} completion.bash completion.zsh changelog.gz
  man1/weft-accounts.1.gz man1/weft-archive.1.gz man1/weft-bridge.1.gz)
if(TARGET weft-hooks)
  list(APPEND documents man1/weft-hooks.1.gz)
  install(FILES "${out}/man1/weft-hooks.1.gz" DESTINATION "${CMAKE_INSTALL_MANDIR}/man1"
    COMPONENT hooks)
endif()
list(TRANSFORM documents PREPEND "${out}/")
file(GLOB makers CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.py"
  "${CMAKE_CURRENT_SOURCE_DIR}/completion.*")
file(GLOB_RECURSE manual CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/docs/*.md"
  "${CMAKE_CURRENT_SOURCE_DIR}/helm/README.md")
add_custom_command(OUTPUT ${documents}
  COMMAND ${CMAKE_COMMAND} -E env "WEFT_MAINTAINER=${WEFT_MAINTAINER}"
    "${WEFT_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/documents.py"
    "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}" "${out}" "${PROJECT_VERSION}"
  DEPENDS weftd weftctl weftbench weftsim $<TARGET_NAME_IF_EXISTS:weft-hooks> ${makers} ${manual}
  COMMENT "Making man pages and completions" VERBATIM)
add_custom_target(weft_documents ALL DEPENDS ${documents})

foreach(page IN LISTS pages)
  get_filename_component(folder "${page}" DIRECTORY)
  install(FILES "${out}/${page}" DESTINATION "${CMAKE_INSTALL_MANDIR}/${folder}"
    COMPONENT programs)
endforeach()
foreach(program weftd weftctl weftbench weftsim)
  install(FILES "${out}/completion.bash" RENAME ${program}
    DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" COMPONENT programs)
endforeach()
install(FILES "${out}/completion.zsh" RENAME _weft
  DESTINATION "${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions" COMPONENT programs)

# ---- what only packages have ----

install(FILES weftd.service DESTINATION lib/systemd/system COMPONENT programs EXCLUDE_FROM_ALL)
install(FILES weft.json DESTINATION /etc/weft COMPONENT programs EXCLUDE_FROM_ALL)
set(packages programs:weft library:libweft${PROJECT_VERSION_MAJOR} development:libweft-dev
  python:python3-weft)

# Adds the package weft-NAME, with its unit and the configuration files that follow the name.
macro(weft_service_package name)
  string(TOUPPER ${name} NAME)
  list(APPEND packages ${name}:weft-${name})
  install(FILES weft-${name}.service DESTINATION lib/systemd/system
    COMPONENT ${name} EXCLUDE_FROM_ALL)
  install(FILES ${ARGN} DESTINATION /etc/weft-${name} COMPONENT ${name} EXCLUDE_FROM_ALL)
  string(JOIN "\n/etc/weft-${name}/" conffiles ${ARGN})
  file(WRITE "${out}/weft-${name}/conffiles" "/etc/weft-${name}/${conffiles}\n")
  set(CPACK_DEBIAN_${NAME}_PACKAGE_CONTROL_EXTRA "${out}/weft-${name}/conffiles")
  foreach(file postinst prerm postrm)
    list(APPEND CPACK_DEBIAN_${NAME}_PACKAGE_CONTROL_EXTRA
      "${CMAKE_CURRENT_SOURCE_DIR}/debian/service/${file}")
  endforeach()
  set(CPACK_DEBIAN_${NAME}_PACKAGE_SECTION net)
endmacro()

if(TARGET weft-hooks)
  weft_service_package(hooks hooks.json)
endif()
weft_service_package(accounts accounts.env)
weft_service_package(archive archive.env)
weft_service_package(bridge bridge.env bridge.json)

foreach(name accounts archive bridge)
  install(DIRECTORY "${PROJECT_SOURCE_DIR}/examples/${name}/" DESTINATION share/weft-${name}
    COMPONENT ${name} EXCLUDE_FROM_ALL FILES_MATCHING PATTERN *.py PATTERN *.mjs
    PATTERN __pycache__ EXCLUDE PATTERN node_modules EXCLUDE
    PATTERN ${name}.py PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE
      WORLD_READ WORLD_EXECUTE)
  install(FILES "${out}/man1/weft-${name}.1.gz" DESTINATION "${CMAKE_INSTALL_MANDIR}/man1"
    COMPONENT ${name} EXCLUDE_FROM_ALL)
endforeach()
foreach(name accounts archive)
  configure_file(launcher.py.in weft-${name}/weft-${name} @ONLY)
  install(PROGRAMS "${out}/weft-${name}/weft-${name}" TYPE BIN COMPONENT ${name} EXCLUDE_FROM_ALL)
endforeach()
install(DIRECTORY "${PROJECT_SOURCE_DIR}/python/weft" DESTINATION lib/python3/dist-packages
  COMPONENT python EXCLUDE_FROM_ALL PATTERN __pycache__ EXCLUDE)

# Not part of the default target, because it needs npm and its registry.
add_custom_target(weft_bridge_modules
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/bridge/modules.sh" "${out}/weft-bridge" VERBATIM)
install(DIRECTORY "${out}/weft-bridge/node_modules" DESTINATION share/weft-bridge
  COMPONENT bridge EXCLUDE_FROM_ALL)
install(PROGRAMS bridge/weft-bridge TYPE BIN COMPONENT bridge EXCLUDE_FROM_ALL)
set(CPACK_PROJECT_CONFIG_FILE "${out}/components.cmake") # read when cpack runs
file(CONFIGURE OUTPUT "${CPACK_PROJECT_CONFIG_FILE}" @ONLY CONTENT [[
if(NOT EXISTS "@out@/weft-bridge/node_modules")
  message(STATUS "No weft-bridge: build the target weft_bridge_modules first")
  list(REMOVE_ITEM CPACK_COMPONENTS_ALL bridge)
endif()
]])

foreach(pair IN LISTS packages)
  string(REGEX MATCH "(.*):(.*)" pair "${pair}")
  set(component ${CMAKE_MATCH_1})
  set(package ${CMAKE_MATCH_2})
  list(APPEND CPACK_COMPONENTS_ALL ${component})
  set(copyright debian/copyright)
  if(component STREQUAL "bridge")
    set(copyright bridge/copyright)
  endif()
  install(FILES ${copyright} "${out}/changelog.gz" DESTINATION "share/doc/${package}"
    COMPONENT ${component} EXCLUDE_FROM_ALL)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/debian/${package}.lintian-overrides")
    install(FILES "debian/${package}.lintian-overrides" DESTINATION share/lintian/overrides
      RENAME ${package} COMPONENT ${component} EXCLUDE_FROM_ALL)
  endif()
  string(TOUPPER ${component} COMPONENT)
  set(CPACK_DEBIAN_${COMPONENT}_PACKAGE_NAME ${package})
endforeach()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_DIRECTORY "${CMAKE_BINARY_DIR}/packages")
set(CPACK_PACKAGE_NAME weft)
set(CPACK_PACKAGE_VERSION "${PROJECT_VERSION}")
set(CPACK_PACKAGE_CONTACT "${WEFT_MAINTAINER}")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "") # each package has its own
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_SET_DESTDIR ON) # /etc lies outside the prefix
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_PRE_BUILD_SCRIPTS "${CMAKE_CURRENT_SOURCE_DIR}/strip_archives.cmake")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=") # later versions keep the binary interface
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_PROGRAMS_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_DEPENDS "adduser")
# Loaded at run time for jwt.jwks_url. The first name is that of Debian 13, the second of 12.
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_RECOMMENDS "libcurl4t64 | libcurl4, ca-certificates")
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_CONTROL_EXTRA "")
foreach(file postinst prerm postrm conffiles)
  list(APPEND CPACK_DEBIAN_PROGRAMS_PACKAGE_CONTROL_EXTRA
    "${CMAKE_CURRENT_SOURCE_DIR}/debian/${file}")
endforeach()
set(CPACK_COMPONENT_PROGRAMS_DESCRIPTION "clustered real-time messaging server
weft provides pub/sub, request/reply and presence over WebSocket, MQTT, HTTP
and ZeroMQ. Clients connect to any node. There is no leader and no database.
.
This package has the node (weftd) with its service, the command line
(weftctl), a load generator (weftbench) and a simulator (weftsim).")

set(CPACK_DEBIAN_HOOKS_PACKAGE_DEPENDS "adduser")
set(CPACK_COMPONENT_HOOKS_DESCRIPTION "webhook bridge for the weft messaging server
Forwards requests, logins and missing topics of a weft cluster to your URLs as
signed HTTP POSTs, and returns the responses, so that a backend needs no client
library.")

foreach(COMPONENT ACCOUNTS ARCHIVE BRIDGE PYTHON)
  set(CPACK_DEBIAN_${COMPONENT}_PACKAGE_ARCHITECTURE all)
  set(CPACK_DEBIAN_${COMPONENT}_PACKAGE_SHLIBDEPS OFF)
endforeach()

# The same version, because both programs use a private module of the client.
set(depends "adduser, python3, python3-weft (= ${PROJECT_VERSION})")
set(CPACK_DEBIAN_ACCOUNTS_PACKAGE_DEPENDS "${depends}, python3-argon2")
set(CPACK_DEBIAN_ACCOUNTS_PACKAGE_RECOMMENDS "python3-psycopg")
set(CPACK_COMPONENT_ACCOUNTS_DESCRIPTION "user database for the weft messaging server
Decides the logins of a weft cluster from accounts in SQLite or PostgreSQL,
which you can add, change and remove while the cluster runs.")

set(CPACK_DEBIAN_ARCHIVE_PACKAGE_DEPENDS "${depends}")
set(CPACK_DEBIAN_ARCHIVE_PACKAGE_RECOMMENDS "python3-psycopg")
set(CPACK_COMPONENT_ARCHIVE_DESCRIPTION "message archive for the weft messaging server
Stores the messages of a weft cluster in SQLite or PostgreSQL, and
acknowledges each one after its commit.")

set(CPACK_DEBIAN_BRIDGE_PACKAGE_DEPENDS "adduser, nodejs (>= 18.17)")
set(CPACK_DEBIAN_BRIDGE_PACKAGE_RECOMMENDS "ca-certificates")
set(CPACK_COMPONENT_BRIDGE_DESCRIPTION "MQTT bridge for the weft messaging server
Forwards selected topics between a weft cluster and another MQTT broker, such
as one in a cloud, and continues without loss after an outage.")

set(CPACK_DEBIAN_PYTHON_PACKAGE_SECTION python)
set(CPACK_DEBIAN_PYTHON_PACKAGE_DEPENDS "python3 (>= 3.11), python3-zmq (>= 24)")
set(CPACK_DEBIAN_PYTHON_PACKAGE_CONTROL_EXTRA "${CMAKE_CURRENT_SOURCE_DIR}/debian/python/postinst"
  "${CMAKE_CURRENT_SOURCE_DIR}/debian/python/prerm")
set(CPACK_COMPONENT_PYTHON_DESCRIPTION "client library of weft, for Python
Connects asyncio programs to any node of a weft cluster, for pub/sub,
request/reply and presence.")

set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libs)
# For wss:// alone: it is loaded at run time. The name is that of Debian 13, then of 12.
set(CPACK_DEBIAN_LIBRARY_PACKAGE_RECOMMENDS "libssl3t64 | libssl3, ca-certificates")
set(CPACK_COMPONENT_LIBRARY_DESCRIPTION "client library of weft, for C and C++
libweft connects programs to any node of a weft cluster, for pub/sub,
request/reply and presence. This package has the shared library.")

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
  "libweft${PROJECT_VERSION_MAJOR} (= ${PROJECT_VERSION}), libzmq3-dev")
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION "client library of weft: headers and static library
libweft connects programs to any node of a weft cluster, for pub/sub,
request/reply and presence. This package has the files to build them, with
pkg-config or with CMake's find_package(weft).")

include(CPack)
