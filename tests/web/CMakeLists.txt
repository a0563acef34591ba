# Tests of the JavaScript client that need no node: each *.mjs here, but those named _... They do
# not depend on the profile, so only the release profile has them.
if(NOT WEFT_NODE)
  message(STATUS "Node.js is not installed: the JavaScript client is not tested")
  return()
endif()

if(WEFT_PROFILE STREQUAL "release")
  file(GLOB tests CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.mjs")
  foreach(test IN LISTS tests)
    get_filename_component(name "${test}" NAME_WE)
    if(NOT name MATCHES "^_")
      weft_test(web_${name} LABEL unit NEEDS nodejs COMMAND "${WEFT_NODE}" "${test}")
    endif()
  endforeach()
endif()
