# Live tests: real processes on real sockets. Each *.sh, *.py and *.mjs here is a test of its own,
# told where the programs are by WEFT_BIN; those named long_... take hours and run only when asked
# for, those named _... are helpers. Subdirectories group tests by subject.

if(NOT TARGET weftd)
  return()
endif()

set(common TIMEOUT 300 SUBDIRECTORIES FIXTURES mqttjs npm oidc react runtimes)
set(heavy chat_example conflation_slow_callbacks moves_matrix scale_losses
  allocations attack authentication browser browser_tokens chaos dashboard directory
  draining fanout filter_commands hostile javascript_emit keys_load membership metrics_cost
  node_losses publishing oidc_login react released_mesh released_tools resume slow_reader
  storage_round_trip weftbench weftbench_emit)
# Those that mix programs of earlier releases with today's (tests/release/).
set(released chat_released_edits churn_released_marks control_released_commands
  control_released_logins_and_pages delivery_released_large diagnosis_released_tracing
  elastic_released_drains elastic_released_rollback hints_released_hints released_append
  released_ctl_emit released_durable released_emit released_expiry released_files released_grants
  transfers_released_inboxes bad_links_released_links devices_released_callers
  conditions_released_conditions elastic_released_plans
  released_hooks released_http released_library released_logins released_mesh released_restarts
  released_rooms released_scripts released_storage released_tools safety_released_views
  shared_released moves_released scale_long_upgrade transfers_released_joins)
if(WEFT_PROFILE STREQUAL "release")
  weft_scripts(live ${common} HEAVY ${heavy})
  set_tests_properties(live_moves_matrix PROPERTIES TIMEOUT 600)
  add_executable(moves_agent moves/agent.c)
  target_link_libraries(moves_agent PRIVATE weft_options weft_posix weft_static)
  set_target_properties(moves_agent PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
  foreach(name IN LISTS released)
    set_tests_properties(live_${name} PROPERTIES FIXTURES_REQUIRED releases)
  endforeach()
  set_tests_properties(live_storage_round_trip live_released_storage PROPERTIES TIMEOUT 600)
  # The chat example runs in a network namespace of its own, where npm cannot download anything.
  if(WEFT_NODE)
    weft_test(chat_packages LABEL live TIMEOUT 600
      COMMAND "${WEFT_NODE}" "${CMAKE_CURRENT_SOURCE_DIR}/chat/_install.mjs")
    set_tests_properties(chat_packages PROPERTIES FIXTURES_SETUP chat)
    set_tests_properties(live_chat_example live_chat_long_offline PROPERTIES FIXTURES_REQUIRED chat)
  endif()
elseif(WEFT_PROFILE STREQUAL "dev")
  # Under sanitizers not those that only measure, load or walk through what others walk through: an
  # allocator of the sanitizer's own is not to be counted, its speed not to be loaded, and nothing
  # can be preloaded before it. The most expensive of the others run with sanitizers only in --long.
  weft_scripts(live ${common} HEAVY ${heavy}
    LONG bench_calls bench_series
      authentication bench_fleet bench_logins bursts_weftbench churn_discovery fleet_costs
      fleet_growth hooks_rooms library_websockets logins_passwords publishing renewal
    WITHOUT allocations append connection_numbers fanout memory keys_load membership metrics_cost
      instructions scale_losses scale_long_losses integrations_accounts integrations_long_accounts
      weftbench weftbench_emit peers quickstart filter_commands workers browser browser_tokens
      dashboard http_clients http_events http_examples http_openapi javascript javascript_logins
      javascript_emit javascript_package javascript_rooms javascript_storage documents monitoring
      shop mqtt_clients mqtt_javascript oidc_login react web_balancer web_proxies web_slow
      chat_example chat_long_offline storage_round_trip moves_absence moves_matrix moves_long_matrix
      library_deltas library_examples library_retry libraries_of_others node_losses
      partitions_sessions partitions_long_sessions partitions_long_majority partitions_writers
      integrations_archive integrations_long_archive
      conflation_slow_callbacks conflation_long_ages
      transfers_dashboard transfers_joins transfers_recoveries transfers_long_catch_up
      bad_links_three_nodes bad_links_long_ten_nodes bad_links_long_slow_networks
      integrations_bridge integrations_long_bridge
      ${released})
  # CI runs the tests labelled quick in this build. Invalid input is what sanitizers are for.
  get_directory_property(hostile TESTS)
  list(FILTER hostile INCLUDE REGEX "attack|hostile")
  list(FILTER hostile EXCLUDE REGEX "_long_")
  set_property(TEST ${hostile} APPEND PROPERTY LABELS quick)
else()
  # Those in which threads meet: the node's with the hasher's, the key handler's, the file
  # writer's and libzmq's; and those of a program that uses libweft.
  weft_scripts(live ${common}
    ONLY attack authentication chaos keys requests topics_file web_threads weftbench workers
    HEAVY ${heavy})
endif()

# The tests that run the bridge example have no network, so its packages are installed first.
get_directory_property(bridged TESTS)
list(FILTER bridged INCLUDE REGEX "^live_(migration_guide|integrations_(long_)?bridge)$")
if(bridged)
  weft_test(bridge_packages LABEL live TIMEOUT 600 NEEDS nodejs
    COMMAND "${WEFT_PYTHON}" -B "${PROJECT_SOURCE_DIR}/tests/lint/npm.py"
      "${CMAKE_CURRENT_SOURCE_DIR}/mqttjs" "${CMAKE_BINARY_DIR}/bridge")
  set_tests_properties(bridge_packages PROPERTIES FIXTURES_SETUP bridge)
  set_tests_properties(${bridged} PROPERTIES FIXTURES_REQUIRED bridge)
endif()
