# Writes OUT, a header with the commit that SOURCE stands at, when it is not there already.
# Run at each build: the line that replays a failure names the commit that failed.

find_program(GIT git)
set(commit unknown)
set(archived "$Format:%h$") # `git archive` replaces this; see .gitattributes
if(archived MATCHES "^[0-9a-f]+$")
  set(commit ${archived})
elseif(GIT)
  execute_process(COMMAND ${GIT} -C ${SOURCE} describe --always --dirty --abbrev=7
    OUTPUT_VARIABLE said OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET RESULT_VARIABLE code)
  if(code EQUAL 0)
    set(commit ${said})
  endif()
endif()
set(text "#define WEFT_COMMIT \"${commit}\"\n")
set(before "")
if(EXISTS ${OUT})
  file(READ ${OUT} before)
endif()
if(NOT text STREQUAL before)
  file(WRITE ${OUT} "${text}")
endif()
