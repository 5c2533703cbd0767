/*
 * Loaded into Node.js by LD_PRELOAD: a new program starts as by vfork, without a copy of the process's memory map. On User-Mode
 * Linux that copy costs more than all else that a short program does.
 *
 * libuv does not know that both sides share the stack then. So the part that the child can change is put back for the parent. x86-64.
 */
#define _GNU_SOURCE
#include <stdlib.h>
#include <unistd.h>

static char **own __attribute__((used));
static char stack[8192] __attribute__((used, aligned(16)));

__asm__(".text\n"
        ".globl fork\n"
        ".type fork, @function\n"
        "fork:\n"
        "  mov environ@GOTPCREL(%rip), %rax\n"
        "  mov (%rax), %rax\n"
        "  mov %rax, own(%rip)\n"
        "  mov %rsp, %rsi\n"
        "  lea stack(%rip), %rdi\n"
        "  mov $1024, %ecx\n"
        "  cld\n"
        "  rep movsq\n"
        "  mov $58, %eax\n" /* vfork */
        "  syscall\n"
        "  test %rax, %rax\n"
        "  je 1f\n"
        "  lea stack(%rip), %rsi\n"
        "  mov %rsp, %rdi\n"
        "  mov $1024, %ecx\n"
        "  rep movsq\n"
        "1: ret\n"
        ".size fork, .-fork\n");

/* The child has put its own environment in the place of the parent's. */
int execvp(const char *file, char *const argv[]) {
  char **env = environ;
  environ = own;
  return execvpe(file, argv, env);
}

/* Other programs fork for other reasons. */
__attribute__((constructor)) static void only_here(void) { unsetenv("LD_PRELOAD"); }
