// A preloaded library that makes one call of LevelDB fail, in a folder named `faulty`.
//
// The file $VOLUME/armed names that call: "<step> <call> <part of a file name> <once|lasting>". The library renames
// the file to `fired` when the call fails. After a lasting fault, all calls fail until `fired` is deleted.
// It learns LevelDB's current step from the lines of its diagnostic log.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
#define HOLD_MS_MAX 500

typedef struct {
  char step[32], call[32], file[32], duration[32];
} Fault;

static atomic_int is_opening, is_flushing, is_merging, logs_created;
static char armed[PATH_MAX], fired[PATH_MAX];

__attribute__((constructor)) static void start(void) {
  snprintf(armed, sizeof armed, "%s/armed", getenv("VOLUME"));
  snprintf(fired, sizeof fired, "%s/fired", getenv("VOLUME"));
}

static const char *current_step(void) {
  if (is_opening) return "open";
  if (is_merging) return is_flushing ? "flush-in-merge" : "merge";
  return is_flushing ? "flush" : "none";
}

static int read_fault(const char *path, Fault *fault) {
  FILE *file = REAL(fopen64)(path, "r");
  if (file == NULL) return 0;
  int fields = fscanf(file, "%31s %31s %31s %31s", fault->step, fault->call, fault->file, fault->duration);
  fclose(file);
  return fields == 4;
}

// Returns the name of a file in the faulty folder, or NULL for any other.
static const char *faulty_name(const char *path) {
  return strstr(path, "/faulty/") ? strrchr(path, '/') : NULL;
}

static const char *name_of(int descriptor, char path[PATH_MAX]) {
  char link[64];
  snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
  ssize_t length = readlink(link, path, PATH_MAX - 1);
  path[length < 0 ? 0 : length] = 0;
  return faulty_name(path);
}

static int fails(const char *call, const char *name) {
  Fault fault;
  if (name == NULL) return 0;
  int is_lasting = read_fault(fired, &fault) && !strcmp(fault.duration, "lasting");
  int is_due = !is_lasting && read_fault(armed, &fault) && !strcmp(fault.step, current_step()) &&
               !strcmp(fault.call, call) && strstr(name, fault.file) && rename(armed, fired) == 0;
  errno = EIO;
  return is_lasting || is_due;
}

// Holds LevelDB's thread in the middle of a table, until the writer has done its part for the armed fault.
static void hold(void) {
  Fault fault;
  for (int ms = 0, logs = logs_created; ms < HOLD_MS_MAX && read_fault(armed, &fault); ms++) {
    int needs_write = !is_opening && !strcmp(fault.step, current_step()) && !strcmp(fault.file, ".log");
    int needs_full_log = !strcmp(fault.step, "flush-in-merge") && !strcmp(current_step(), "merge");
    if (!needs_write && !(needs_full_log && logs == logs_created)) return;
    usleep(1000);
  }
}

size_t fwrite(const void *data, size_t size, size_t count, FILE *file) {
  char path[PATH_MAX];
  const char *name = name_of(fileno(file), path);
#define SAYS(text) (memmem(data, size * count, text, strlen(text)) != NULL)
  if (name != NULL && !strcmp(name, "/LOG")) {
    if (SAYS("Recovering log")) is_opening = 1;
    if (SAYS("Delete type")) is_opening = is_flushing = 0;
    if (SAYS(": started")) is_flushing = 1;
    if (SAYS("Compacting ")) is_merging = 1;
    if (SAYS("compacted to")) is_merging = is_flushing = 0;
  }
  return REAL(fwrite)(data, size, count, file);
}

FILE *fopen64(const char *path, const char *mode) {
  const char *name = *mode == 'w' ? faulty_name(path) : NULL;
  if (fails("create", name)) return NULL;
  if (name != NULL && strstr(name, ".log")) logs_created++;
  return REAL(fopen64)(path, mode);
}

// A failed write stores half of its bytes, as on a full disk.
int(fflush_unlocked)(FILE *file) {
  char path[PATH_MAX];
  const char *name = file == NULL ? NULL : name_of(fileno(file), path);
  if (name != NULL && strstr(name, ".ldb")) hold();
  long pending = name == NULL ? 0 : (long)__fpending(file);
  int result = REAL(fflush_unlocked)(file);
  if (pending == 0 || !fails("write", name)) return result;
  long end = ftell(file) - (pending + 1) / 2;
  if (ftruncate(fileno(file), end) != 0 || fseek(file, end, SEEK_SET) != 0) abort();
  errno = EIO;
  return EOF;
}

int fdatasync(int descriptor) {
  char path[PATH_MAX];
  return fails("sync", name_of(descriptor, path)) ? -1 : REAL(fdatasync)(descriptor);
}
