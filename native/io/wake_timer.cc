// Linux has timerfd, and macOS has kqueue. Their calls fail only for invalid arguments, or when interrupted.
#include "wake_timer.h"

#if defined(__linux__)
#include <sys/timerfd.h>
#else
#include <sys/event.h>
#endif

#include <cstdint>

namespace skein::io {

#if defined(__linux__)

bool WakeTimer::Open() {
  descriptor_ = Descriptor(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
  return descriptor_.IsOpen();
}

void WakeTimer::Set(std::chrono::microseconds delay) {
  itimerspec setting{};
  setting.it_value.tv_nsec = std::chrono::nanoseconds(delay).count();
  timerfd_settime(descriptor_.Get(), 0, &setting, nullptr);
}

void WakeTimer::Clear() {
  const itimerspec never{};
  timerfd_settime(descriptor_.Get(), 0, &never, nullptr);
}

void WakeTimer::Wait() {
  uint64_t expirations = 0;
  [[maybe_unused]] const ssize_t count = read(descriptor_.Get(), &expirations, sizeof expirations);
}

#else

// A child process does not inherit a kqueue.
bool WakeTimer::Open() {
  descriptor_ = Descriptor(kqueue());
  return descriptor_.IsOpen();
}

void WakeTimer::Set(std::chrono::microseconds delay) {
  const struct kevent change{0, EVFILT_TIMER, EV_ADD | EV_ONESHOT, NOTE_USECONDS, delay.count(), nullptr};
  kevent(descriptor_.Get(), &change, 1, nullptr, 0, nullptr);
}

void WakeTimer::Clear() {
  const struct kevent change{0, EVFILT_TIMER, EV_DELETE, 0, 0, nullptr};
  kevent(descriptor_.Get(), &change, 1, nullptr, 0, nullptr);
}

void WakeTimer::Wait() {
  struct kevent expired{};
  kevent(descriptor_.Get(), nullptr, 0, &expired, 1, nullptr);
}

#endif

}  // namespace skein::io
