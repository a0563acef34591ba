# Live tests: real processes on real sockets. README.md lists the folders. Each *.sh, *.py and *.mjs
# in them is a test of its own (weft_scripts), which finds the programs through WEFT_BIN.

if(NOT TARGET weftd)
  return()
endif()

set(common TIMEOUT 300 SUBDIRECTORIES)
set(heavy bench_emit bench_weftbench clients_browser clients_javascript_emit clients_react
  cluster_membership compatibility_mesh compatibility_stored_clusters compatibility_stored_kinds
  compatibility_tools control_filter_commands delivery_conflation delivery_fanout
  delivery_slow_reader elastic_draining examples_chat limits_allocations logins_authentication
  logins_browser_tokens logins_oidc monitoring_dashboard monitoring_metrics_cost moves_matrix
  requests_chaos scale_losses security_attack security_hostile security_keys_load sessions_directory
  sessions_resume storage_round_trip topics_node_losses topics_publishing)
# Those that mix the latest release's programs with today's, or open stored files (tests/release/).
file(GLOB released RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" compatibility/[a-z]*.py)
list(TRANSFORM released REPLACE "/(.*)[.]py$" "_\\1")
if(WEFT_PROFILE STREQUAL "release")
  weft_scripts(live ${common} HEAVY ${heavy})
  set_tests_properties(live_moves_matrix PROPERTIES TIMEOUT 600)
  add_executable(moves_agent moves/agent.c)
  target_link_libraries(moves_agent PRIVATE weft_options weft_posix weft_static)
  set_target_properties(moves_agent PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
  add_executable(bench_node "${PROJECT_SOURCE_DIR}/daemon/main.c" monitoring/_timed_reports.c)
  target_link_libraries(bench_node PRIVATE weft_options weft_posix weft_daemon weft_mesh weft_proto)
  target_link_options(bench_node PRIVATE "LINKER:--wrap=gateway_report")
  set_target_properties(bench_node PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
  foreach(name IN LISTS released)
    set_property(TEST live_${name} APPEND PROPERTY LABELS compatibility)
    if(NOT name MATCHES "^compatibility_stored_")
      set_tests_properties(live_${name} PROPERTIES FIXTURES_REQUIRED release)
    endif()
  endforeach()
  weft_needs_fixture(release "^live_scale_long_upgrade")
  set_tests_properties(live_storage_round_trip live_compatibility_rollback
    live_compatibility_stored_databases live_compatibility_stored_kinds
    live_compatibility_stored_marks PROPERTIES TIMEOUT 600)
  # The chat example runs in a network namespace of its own, where npm cannot download anything.
  if(WEFT_NODE)
    weft_test(chat_packages LABEL live TIMEOUT 600
      COMMAND "${WEFT_NODE}" "${CMAKE_CURRENT_SOURCE_DIR}/examples/_chat_install.mjs")
    set_tests_properties(chat_packages PROPERTIES FIXTURES_SETUP chat)
    weft_needs_fixture(chat "^live_examples_(chat|.*_chat_offline.*)$")
    weft_test(opentelemetry_packages LABEL live TIMEOUT 600 COMMAND "${WEFT_PYTHON}" -B
      "${CMAKE_CURRENT_SOURCE_DIR}/examples/_opentelemetry_install.py")
    set_tests_properties(opentelemetry_packages PROPERTIES FIXTURES_SETUP opentelemetry)
    weft_needs_fixture(opentelemetry "^live_examples_opentelemetry$")
  endif()
elseif(WEFT_PROFILE STREQUAL "dev")
  # Some tests cannot run with ASan, because they count the allocator's calls, need speed, or
  # preload a library. Others would only repeat the code paths of the remaining ones.
  weft_scripts(live ${common} HEAVY ${heavy}
    WITHOUT bench_emit bench_peers bench_weftbench clients_browser clients_javascript
      clients_javascript_emit clients_javascript_logins clients_javascript_package
      clients_javascript_rooms clients_javascript_storage clients_javascript_streams
      clients_javascript_testing clients_library_deltas
      clients_library_examples clients_library_retry clients_library_workers clients_react
      cluster_lossy_links cluster_membership control_filter_commands delivery_conflation
      delivery_fanout examples_chat examples_documents examples_opentelemetry
      examples_go_service examples_quickstart examples_shop
      http_clients http_events http_examples http_openapi integrations_accounts integrations_archive
      integrations_accounts_service
      integrations_bridge limits_allocations limits_growth limits_instructions limits_memory
      logins_browser_tokens
      logins_libraries_of_others logins_oidc monitoring_dashboard monitoring_metrics_cost
      monitoring_prometheus moves_absence moves_matrix mqtt_clients mqtt_javascript
      partitions_sessions partitions_writers scale_losses security_connection_numbers
      security_keys_load storage_round_trip topics_append topics_node_losses transfers_dashboard
      transfers_joins transfers_recoveries web_balancer web_proxies web_slow ${released})
else()
  # Those in which threads meet: the node's with the hasher's, the key handler's, the file
  # writer's and libzmq's; and those of a program that uses libweft.
  weft_scripts(live ${common}
    ONLY bench_weftbench clients_library_workers logins_authentication requests_chaos
      requests_routing security_attack security_keys topics_file web_threads
    HEAVY ${heavy})
endif()

# Its filters occupy all five nodes for a third of a CPU second each, without interruption. Other
# tests' processes stretch that to seconds, after which a node is rightly declared dead.
if(TEST live_sessions_directory)
  set_tests_properties(live_sessions_directory PROPERTIES RUN_SERIAL TRUE COST 1000)
endif()

# The tests that run the bridge example have no network, so its packages are installed first.
if(NOT WEFT_PROFILE STREQUAL "tsan")
  weft_test(bridge_packages LABEL live TIMEOUT 600 NEEDS nodejs
    COMMAND "${WEFT_PYTHON}" -B "${PROJECT_SOURCE_DIR}/tests/lint/npm.py"
      "${CMAKE_CURRENT_SOURCE_DIR}/helpers/mqttjs" "${CMAKE_BINARY_DIR}/bridge")
  set_tests_properties(bridge_packages PROPERTIES FIXTURES_SETUP bridge)
  weft_needs_fixture(bridge "^live_(migration_guide|integrations_.*bridge.*)$")
endif()
