// Provides the glibc symbols that musl lacks, so that a glibc build of Node.js can test the musl addon. The
// addon uses none of them: inspect.mjs checks its imports against musl itself.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <sys/auxv.h>
#include <time.h>

// The addon's loader detects musl by the absence of a glibc version.
const char* gnu_get_libc_version(void) { return ""; }

int fcntl64(int fd, int command, ...) {
  va_list rest;
  va_start(rest, command);
  const long argument = va_arg(rest, long);
  va_end(rest);
  return fcntl(fd, command, argument);
}

int __register_atfork(void (*before)(void), void (*parent)(void), void (*child)(void), void* library) {
  return pthread_atfork(before, parent, child);
}

unsigned long __getauxval(unsigned long type) { return getauxval(type); }

size_t __strftime_l(char* to, size_t size, const char* format, const struct tm* time, locale_t locale) {
  return strftime_l(to, size, format, time, locale);
}

// Stubs that must link, but that the checks do not need.
void* __libc_stack_end;
unsigned __cpu_model[4];
int __cpu_indicator_init(void) { return 0; }
int backtrace(void** frames, int count) { return 0; }
char** backtrace_symbols(void* const* frames, int count) { return 0; }
int getcontext(void* context) { return -1; }
int setcontext(const void* context) { return -1; }
void makecontext(void* context, void (*run)(void), int count, ...) {}
