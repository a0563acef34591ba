/* _load_symbols.c - loads ThreadSanitizer's symbols before main.
 *
 * The sanitizer otherwise loads them when it first matches a report against its suppressions. That
 * happens in libzmq's I/O thread, which then sends nothing for up to a second. A closing client
 * takes such a pause for a hung node, and discards its last messages. */
#include <sanitizer/common_interface_defs.h>

__attribute__((constructor)) static void load_symbols(void)
{
    char name[256];
    __sanitizer_symbolize_pc(__builtin_return_address(0), "%f", name, sizeof name);
}
