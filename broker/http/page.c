/* page.c - the console as it stands in console.html, inside of the binary. */
#include "broker/http/admin.h"

__asm__(".pushsection .rodata\n"
        "console_begin: .incbin \"broker/http/console.html\"\n"
        "console_end: .byte 0\n"
        ".popsection\n");
extern const char console_begin[], console_end[];

void page_print(struct buf *out)
{
    buf_put(out, console_begin, (size_t)(console_end - console_begin));
}
