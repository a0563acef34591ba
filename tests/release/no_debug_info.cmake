# CMake includes this in the build of the release (releases.py). Only the client library's debug
# information is read, and generating it for the daemon would take a fifth of the build's time.
function(weft_omit_debug_info)
  foreach(part mesh daemon ctl bench hooks)
    if(TARGET weft_${part}_objects)
      target_compile_options(weft_${part}_objects PRIVATE -g0)
    endif()
  endforeach()
endfunction()
cmake_language(DEFER CALL weft_omit_debug_info)
