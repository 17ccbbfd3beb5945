// Time dilation for `skein load --dilate`, which preloads this library into its node processes on Linux. It slows
// the C library's clocks and stretches its waits to match. libuv, V8 and the addon all take
// their time from there. CPU clocks keep their rate. No other process loads it.
//
// SKEIN_DILATION names a file with the clock rate, which the test may change at any time.
#undef _FORTIFY_SOURCE  // It would define `poll` inline.

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

namespace {

constexpr int64_t kMillisecondNs = 1'000'000;
constexpr int64_t kSecondNs = 1000 * kMillisecondNs;
// A later time is as good as never, and adding to it could overflow.
constexpr int64_t kSecondsMax = INT64_MAX / kSecondNs / 2;
// A wait can end this much too late in real time, if the factor falls meanwhile.
constexpr int64_t kSliceNs = 20 * kMillisecondNs;
// Linux refuses longer keepalive times.
constexpr int kKeepAliveMaxSeconds = 32'767;

// Written by src/lab/load/dilation/preload.ts. It fills the next rate before it moves `current` there.
struct ClockFile {
  uint8_t current;
  double factor_max;
  struct Rate {
    double since_ms, behind_ms, factor;
  } rates[256];
};

constexpr ClockFile kRealTime{0, 1, {{0, 0, 1}}};
const ClockFile* g_file = &kRealTime;
// How far the wall clock is ahead of the monotonic clock.
int64_t g_wall_ahead_ns = 0;
int64_t g_latest_ns = 0;

// Finds the C library's function. Lookup is lazy, because other libraries call before this one is initialized.
void* Find(void** cache, const char* name, [[maybe_unused]] const char* version) {
  void* found = __atomic_load_n(cache, __ATOMIC_RELAXED);
  if (found != nullptr) return found;
#if defined(__GLIBC__)
  if (version != nullptr) found = dlvsym(RTLD_NEXT, name, version);
#endif
  if (found == nullptr) found = dlsym(RTLD_NEXT, name);
  __atomic_store_n(cache, found, __ATOMIC_RELAXED);
  return found;
}

#define REAL_VERSION(name, version)                                         \
  ([] {                                                                     \
    static void* cache;                                                     \
    return reinterpret_cast<decltype(&name)>(Find(&cache, #name, version)); \
  }())
#define REAL(name) REAL_VERSION(name, nullptr)

int64_t Min(int64_t a, int64_t b) { return a < b ? a : b; }

int64_t ToNs(const timespec& time) { return Min(time.tv_sec, kSecondsMax) * kSecondNs + time.tv_nsec; }

timespec FromNs(int64_t ns) { return {ns / kSecondNs, ns % kSecondNs}; }

bool IsWall(clockid_t clock) { return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE; }

bool IsMonotonic(clockid_t clock) {
  return clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_MONOTONIC_RAW ||
         clock == CLOCK_BOOTTIME;
}

int64_t RealNs(clockid_t clock) {
  timespec now;
  REAL(clock_gettime)(clock, &now);
  return ToNs(now);
}

__attribute__((constructor)) void MapClockFile() {
  g_wall_ahead_ns = RealNs(CLOCK_REALTIME) - RealNs(CLOCK_MONOTONIC);
  const char* path = getenv("SKEIN_DILATION");
  if (path == nullptr) return;
  const int fd = open(path, O_RDONLY);
  const void* mapped = mmap(nullptr, sizeof(ClockFile), PROT_READ, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED) {
    // A node in real time would falsify the test.
    fprintf(stderr, "skein load: cannot map the clock file %s. Set TMPDIR to a local folder\n", path);
    _exit(1);
  }
  g_file = static_cast<const ClockFile*>(mapped);
  close(fd);
}

ClockFile::Rate CurrentRate() { return g_file->rates[__atomic_load_n(&g_file->current, __ATOMIC_ACQUIRE)]; }

int64_t ClusterNs(clockid_t clock) {
  if (g_file == &kRealTime) return RealNs(clock);
  // Read the clock first: a process that is paused in between must not apply an old rate to the pause.
  const double real_ms = static_cast<double>(RealNs(CLOCK_MONOTONIC)) / 1e6;
  const auto [since_ms, behind_ms, factor] = CurrentRate();
  const auto now = static_cast<int64_t>((since_ms - behind_ms + (real_ms - since_ms) / factor) * 1e6);
  // A slower rate arrives after its start. The clock then stands still for a moment instead of going back.
  int64_t latest = __atomic_load_n(&g_latest_ns, __ATOMIC_RELAXED);
  while (latest < now &&
         !__atomic_compare_exchange_n(&g_latest_ns, &latest, now, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED)) {
  }
  return (latest < now ? now : latest) + (IsWall(clock) ? g_wall_ahead_ns : 0);
}

// A deadline in cluster time. The rate can change during a wait, so callers wait in slices.
struct Deadline {
  clockid_t clock;
  int64_t at_ns;

  static Deadline After(int64_t ns) { return {CLOCK_MONOTONIC, ClusterNs(CLOCK_MONOTONIC) + ns}; }

  int64_t LeftNs() const { return at_ns - Min(at_ns, ClusterNs(clock)); }

  int64_t SliceNs() const {
    const int64_t left = LeftNs();
    if (left >= kSliceNs) return left;
    return Min(static_cast<int64_t>(static_cast<double>(left) * CurrentRate().factor), kSliceNs);
  }

  timespec SliceEnd() const { return FromNs(RealNs(clock) + SliceNs()); }

  // The end of a slice becomes a spurious wakeup, after which the caller checks its condition again.
  int ConditionResult(int result) const { return result == ETIMEDOUT && LeftNs() > 0 ? 0 : result; }
};

template <typename Poll>
int PollInSlices(int timeout_ms, Poll poll_for) {
  if (timeout_ms <= 0) return poll_for(timeout_ms);
  const Deadline deadline = Deadline::After(timeout_ms * kMillisecondNs);
  for (;;) {
    const int result = poll_for(static_cast<int>((deadline.SliceNs() + kMillisecondNs - 1) / kMillisecondNs));
    if (result != 0 || deadline.LeftNs() == 0) return result;
  }
}

}  // namespace

extern "C" {

int clock_gettime(clockid_t clock, timespec* now) {
  if (!IsWall(clock) && !IsMonotonic(clock)) return REAL(clock_gettime)(clock, now);
  *now = FromNs(ClusterNs(clock));
  return 0;
}

time_t time(time_t* out) {
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (out != nullptr) *out = now.tv_sec;
  return now.tv_sec;
}

// C libraries disagree on the type of the obsolete second parameter, so this is declared under another name.
int GetTimeOfDay(timeval* out, void* zone) __asm__("gettimeofday");
int GetTimeOfDay(timeval* out, void*) {
  timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (out != nullptr) *out = {now.tv_sec, now.tv_nsec / 1000};
  return 0;
}

int epoll_pwait(int fd, epoll_event* events, int count, int timeout_ms, const sigset_t* mask) {
  return PollInSlices(timeout_ms, [=](int ms) { return REAL(epoll_pwait)(fd, events, count, ms, mask); });
}

int epoll_wait(int fd, epoll_event* events, int count, int timeout_ms) {
  return epoll_pwait(fd, events, count, timeout_ms, nullptr);
}

int poll(pollfd* fds, nfds_t count, int timeout_ms) {
  return PollInSlices(timeout_ms, [=](int ms) { return REAL(poll)(fds, count, ms); });
}

int nanosleep(const timespec* duration, timespec* remaining) {
  const Deadline deadline = Deadline::After(ToNs(*duration));
  do {
    const timespec slice = FromNs(deadline.SliceNs());
    if (REAL(nanosleep)(&slice, nullptr) == 0) continue;
    if (remaining != nullptr) *remaining = FromNs(deadline.LeftNs());
    return -1;
  } while (deadline.LeftNs() > 0);
  return 0;
}

int usleep(useconds_t micros) {
  const timespec duration = FromNs(int64_t{micros} * 1000);
  return nanosleep(&duration, nullptr);
}

int sem_timedwait(sem_t* semaphore, const timespec* until) {
  const Deadline deadline{CLOCK_REALTIME, ToNs(*until)};
  for (;;) {
    const timespec end = deadline.SliceEnd();
    const int result = REAL(sem_timedwait)(semaphore, &end);
    if (result == 0 || errno != ETIMEDOUT || deadline.LeftNs() == 0) return result;
  }
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex, const timespec* until) {
  // A condition variable does not reveal its clock, but the magnitude of the deadline does.
  const Deadline deadline{ToNs(*until) > g_wall_ahead_ns / 2 ? CLOCK_REALTIME : CLOCK_MONOTONIC, ToNs(*until)};
  const timespec end = deadline.SliceEnd();
  // On x64, `dlsym` may return an older version with another layout.
  return deadline.ConditionResult(REAL_VERSION(pthread_cond_timedwait, "GLIBC_2.3.2")(condition, mutex, &end));
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const timespec* until) {
  const Deadline deadline{clock, ToNs(*until)};
  const timespec end = deadline.SliceEnd();
  return deadline.ConditionResult(REAL(pthread_cond_clockwait)(condition, mutex, clock, &end));
}

// Stretches the TCP timeouts that a process sets. Otherwise a short partition would close connections.
int setsockopt(int fd, int level, int name, const void* value, socklen_t length) {
  const bool is_keep_alive = name == TCP_KEEPIDLE || name == TCP_KEEPINTVL;
  int stretched = 0;
  if (level == IPPROTO_TCP && length == sizeof(int) && (is_keep_alive || name == TCP_USER_TIMEOUT)) {
    const auto wanted = static_cast<int64_t>(*static_cast<const int*>(value) * g_file->factor_max);
    stretched = static_cast<int>(Min(wanted, is_keep_alive ? kKeepAliveMaxSeconds : INT_MAX));
    value = &stretched;
  }
  return REAL(setsockopt)(fd, level, name, value, length);
}

}  // extern "C"
