// Time dilation for `skein load --dilate`, which preloads this library into its node processes on Linux. It slows
// the C library's clocks by a whole factor and stretches its waits to match. libuv, V8 and the addon all take
// their time from there. CPU clocks keep their rate. No other process loads it.
//
// SKEIN_DILATION is "FACTOR,ORIGIN". A monotonic clock reads real time / FACTOR, so processes can compare it.
// The wall clock agrees with real time at ORIGIN, in seconds since 1970.
#undef _FORTIFY_SOURCE  // It would define `poll` inline.

#include <dlfcn.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

namespace {

constexpr int64_t kSecondNs = 1'000'000'000;
// A longer wait is as good as infinite, and stretching it could overflow.
constexpr int64_t kWaitMaxNs = 100 * 365 * 86'400LL * kSecondNs;
// Linux refuses longer keepalive times.
constexpr int kKeepAliveMaxSeconds = 32'767;

int64_t g_factor = 1;
int64_t g_origin_ns = 0;

__attribute__((constructor)) void ReadSettings() {
  const char* text = getenv("SKEIN_DILATION");
  if (text == nullptr) return;
  char* rest = nullptr;
  const int64_t factor = strtoll(text, &rest, 10);
  if (factor < 1 || *rest != ',') return;
  g_factor = factor;
  g_origin_ns = strtoll(rest + 1, nullptr, 10) * kSecondNs;
}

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

int64_t ToNs(const timespec& time) {
  return time.tv_sec >= INT64_MAX / kSecondNs ? INT64_MAX : time.tv_sec * kSecondNs + time.tv_nsec;
}

timespec FromNs(int64_t ns) { return {ns / kSecondNs, ns % kSecondNs}; }

bool IsWall(clockid_t clock) { return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE; }

bool IsMonotonic(clockid_t clock) {
  return clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_MONOTONIC_RAW ||
         clock == CLOCK_BOOTTIME;
}

int64_t Stretched(int64_t duration, int64_t max) {
  if (duration <= 0) return duration;
  return duration > max / g_factor ? max : duration * g_factor;
}

int StretchedInt(int duration, int max = INT_MAX) { return static_cast<int>(Stretched(duration, max)); }

// Converts a deadline to real time. A condition variable does not reveal its clock, but the magnitude does.
timespec RealDeadline(const timespec& deadline) {
  const int64_t ns = ToNs(deadline);
  const int64_t origin_ns = ns > g_origin_ns / 2 ? g_origin_ns : 0;
  return FromNs(origin_ns + Stretched(ns - origin_ns, kWaitMaxNs));
}

}  // namespace

extern "C" {

int clock_gettime(clockid_t clock, timespec* now) {
  const int result = REAL(clock_gettime)(clock, now);
  if (result != 0 || !(IsWall(clock) || IsMonotonic(clock))) return result;
  const int64_t origin_ns = IsWall(clock) ? g_origin_ns : 0;
  *now = FromNs(origin_ns + (ToNs(*now) - origin_ns) / g_factor);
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
  return REAL(epoll_pwait)(fd, events, count, StretchedInt(timeout_ms), mask);
}

int epoll_wait(int fd, epoll_event* events, int count, int timeout_ms) {
  return epoll_pwait(fd, events, count, timeout_ms, nullptr);
}

int poll(pollfd* fds, nfds_t count, int timeout_ms) { return REAL(poll)(fds, count, StretchedInt(timeout_ms)); }

int nanosleep(const timespec* duration, timespec* remaining) {
  const timespec stretched = FromNs(Stretched(ToNs(*duration), kWaitMaxNs));
  timespec left{};
  const int result = REAL(nanosleep)(&stretched, &left);
  if (result != 0 && remaining != nullptr) *remaining = FromNs(ToNs(left) / g_factor);
  return result;
}

int usleep(useconds_t micros) {
  const timespec duration = FromNs(int64_t{micros} * 1000);
  return nanosleep(&duration, nullptr);
}

int sem_timedwait(sem_t* semaphore, const timespec* deadline) {
  const timespec real = RealDeadline(*deadline);
  return REAL(sem_timedwait)(semaphore, &real);
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex, const timespec* deadline) {
  const timespec real = RealDeadline(*deadline);
  // On x64, `dlsym` may return an older version with another layout.
  return REAL_VERSION(pthread_cond_timedwait, "GLIBC_2.3.2")(condition, mutex, &real);
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const timespec* deadline) {
  const timespec real = RealDeadline(*deadline);
  return REAL(pthread_cond_clockwait)(condition, mutex, clock, &real);
}

// Stretches the TCP timeouts that a process sets. Otherwise a short partition would close connections.
int setsockopt(int fd, int level, int name, const void* value, socklen_t length) {
  const bool is_keep_alive = name == TCP_KEEPIDLE || name == TCP_KEEPINTVL;
  int stretched = 0;
  if (level == IPPROTO_TCP && length == sizeof(int) && (is_keep_alive || name == TCP_USER_TIMEOUT)) {
    stretched = StretchedInt(*static_cast<const int*>(value), is_keep_alive ? kKeepAliveMaxSeconds : INT_MAX);
    value = &stretched;
  }
  return REAL(setsockopt)(fd, level, name, value, length);
}

}  // extern "C"
