/* error.c - names and descriptions of errors and close reasons. */
#include "proto/error.h"

const char *error_name(unsigned number)
{
    switch ((enum error)number) {
#define ERROR_NAME(value, name, description)                                                       \
    case ERROR_##name:                                                                             \
        return #name;
        ERROR_LIST(ERROR_NAME)
#undef ERROR_NAME
    }
    return "UNKNOWN_ERROR";
}

const char *error_description(unsigned number)
{
    switch ((enum error)number) {
#define ERROR_SENTENCE(value, name, description)                                                   \
    case ERROR_##name:                                                                             \
        return description;
        ERROR_LIST(ERROR_SENTENCE)
#undef ERROR_SENTENCE
    }
    return "an error unknown to this version";
}

bool error_may_have_run(unsigned number)
{
    switch (number) {
    case ERROR_REJECTED:
    case ERROR_NO_HANDLER:
    case ERROR_UNHANDLED:
    case ERROR_OFFLINE:
    case ERROR_NO_SUCH_SESSION:
    case ERROR_DENIED:
    case ERROR_OVERLOADED:
    case ERROR_ACCESS_DENIED:
    case ERROR_INVALID_ARGUMENT:
    case ERROR_INVALID_FILTER:
    case ERROR_INVALID_PATH:
    case ERROR_HANDLER_CONFLICT:
    case ERROR_TOPIC_EXISTS_MISMATCH:
    case ERROR_NO_SUCH_TOPIC:
    case ERROR_UNSATISFIED_CONSTRAINT:
    case ERROR_CLUSTER_ROUTING:
    case ERROR_CLUSTER_REPARTITION:
    case ERROR_NOT_READY:
    case ERROR_VERSION_MISMATCH:
    case ERROR_NAME_IN_USE:
    case ERROR_LIMIT_REACHED:
    case ERROR_WRONG_MESH:
    case ERROR_MOVED:
    case ERROR_LEAVING:
        return false;
    default:
        return true;
    }
}

const char *error_close_reason_name(unsigned number)
{
    switch ((enum close_reason)number) {
    case CLOSE_REASON_NONE:
        break;
#define CLOSE_REASON_NAME(value, name, text)                                                       \
    case CLOSE_REASON_##name:                                                                      \
        return text;
        CLOSE_REASON_LIST(CLOSE_REASON_NAME)
#undef CLOSE_REASON_NAME
    }
    return "unknown_reason";
}
