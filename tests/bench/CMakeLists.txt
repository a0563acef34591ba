# Benchmarks of the core in one process: built with the rest, run by hand. Timing is never a test's
# verdict.
if(NOT WEFT_PROFILE STREQUAL "release") # nothing runs them with sanitizers
  set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
file(GLOB sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.c")
weft_existing(libraries weft_mesh weft_proto)
foreach(source IN LISTS sources)
  get_filename_component(name "${source}" NAME_WE)
  add_executable(bench_${name} "${source}")
  set_target_properties(bench_${name} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
  target_link_libraries(bench_${name} PRIVATE weft_options weft_posix ${libraries})
endforeach()

# weftd with additions for measuring; see node/node.c.
if(TARGET weftd)
  add_executable(bench_node "${PROJECT_SOURCE_DIR}/daemon/main.c" node/node.c)
  set_target_properties(bench_node PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
  target_link_libraries(bench_node PRIVATE weft_options weft_posix weft_daemon weft_mesh weft_proto)
  foreach(function mesh_receive mesh_next_output mesh_write_output gateway_report)
    target_link_options(bench_node PRIVATE "LINKER:--wrap=${function}")
  endforeach()
endif()
