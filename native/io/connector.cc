// Uses connect() and uv_poll instead of uv_tcp_connect, because a uv_tcp_t cannot give up its descriptor.
// libuv's handles outlive the Connector, so they are detached from it first.
#include "connector.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "../core/limits.h"
#include "keep_alive.h"

namespace skein::io {

struct Connector::Attempt {
  uv_poll_t poll{};
  Descriptor socket;
  Connector* connector = nullptr;
};

namespace {

// Opens a non-blocking socket. On failure, errno is set.
Descriptor OpenStreamSocket(int family) {
#if defined(__linux__)
  return Descriptor(socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
#else
  Descriptor opened(socket(family, SOCK_STREAM, 0));
  if (!opened.IsOpen()) return opened;
  fcntl(opened.Get(), F_SETFD, FD_CLOEXEC);
  fcntl(opened.Get(), F_SETFL, O_NONBLOCK);
#if defined(SO_NOSIGPIPE)
  const int on = 1;
  setsockopt(opened.Get(), SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof(on));
#endif
  return opened;
#endif
}

}  // namespace

Connector::Connector(uv_loop_t* loop, OnDone on_done) : loop_(loop), on_done_(std::move(on_done)) {}

Connector::~Connector() { Stop(); }

void Connector::Stop() {
  if (progress_.looking_up) route_.resolver->Cancel(to_.host, this);
  while (!attempts_.empty()) Drop(attempts_.back());
  if (timer_ == nullptr) return;
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(timer_, nullptr)),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_timer_t*>(handle); });
}

void Connector::Connect(const SocketAddress& to) { OnResolved({to}); }

void Connector::Connect(const core::Endpoint& to, const Route& route) {
  // Literals never reach the resolver's threads.
  if (SocketAddress literal; ParseLiteral(to, &literal)) return Connect(literal);
  if (route.skips_lookup && route.link.has_value()) return Connect(*route.link);
  to_ = to;
  route_ = route;
  progress_.looking_up = true;
  const std::optional<uint64_t> running_ms = route.resolver->Ask(to.host, this, [this] { EndLookup(); });
  if (!running_ms.has_value()) return EndLookup();
  constexpr uint64_t kWaitMs = core::limits::kLookupWaitMs;
  StartTimer(Known().empty() ? core::limits::kLookupTimeoutMs : kWaitMs - std::min(kWaitMs, *running_ms));
}

std::vector<SocketAddress> Connector::Known() const {
  std::vector<SocketAddress> found = route_.resolver->LastGood(to_);
  if (!route_.link.has_value() || (!found.empty() && route_.resolver->IsFresh(to_.host))) return found;
  const SocketAddress link = WithPort(*route_.link, to_.port);
  if (std::ranges::find(found, link) == found.end()) found.push_back(link);
  return found;
}

void Connector::EndLookup() {
  route_.resolver->Cancel(to_.host, this);
  if (timer_ != nullptr) uv_timer_stop(timer_);
  progress_.looking_up = false;
  progress_.lookup_us = ElapsedUs();
  stale_ = !route_.resolver->IsFresh(to_.host);
  std::vector<SocketAddress> addresses = Known();
  // Without file descriptors, the resolver reports an unknown name. Detect the real cause.
  if (addresses.empty() && !OpenStreamSocket(AF_UNIX).IsOpen()) errors_.push_back(errno);
  OnResolved(std::move(addresses));
}

void Connector::OnResolved(std::vector<SocketAddress> addresses) {
  candidates_ = std::move(addresses);
  std::ranges::reverse(candidates_);
  TryNext();
}

void Connector::TryNext() {
  while (!candidates_.empty()) {
    const int error = Begin(candidates_.back());
    candidates_.pop_back();
    if (error == 0) return PlanNext();
    errors_.push_back(error);
  }
  if (attempts_.empty()) Finish({});
}

void Connector::PlanNext() {
  if (!candidates_.empty()) StartTimer(core::limits::kNextAddressMs);
}

void Connector::StartTimer(uint64_t ms) {
  if (timer_ == nullptr) {
    timer_ = new uv_timer_t;
    uv_timer_init(loop_, timer_);
    timer_->data = this;
  }
  const auto on_due = [](uv_timer_t* timer) {
    auto* self = static_cast<Connector*>(timer->data);
    self->progress_.looking_up ? self->EndLookup() : self->TryNext();
  };
  uv_timer_start(timer_, on_due, ms, 0);
}

int Connector::Begin(const SocketAddress& address) {
  auto attempt = std::make_unique<Attempt>();
  attempt->socket = OpenStreamSocket(address.Family());
  const int fd = attempt->socket.Get();
  if (fd < 0) return errno;
  if (address.Family() != AF_UNIX) KeepAlive(fd);
  // EINTR cannot occur, because this thread blocks all signals.
  if (connect(fd, address.Get(), address.length) != 0 && errno != EINPROGRESS) return errno;
  if (const int status = uv_poll_init(loop_, &attempt->poll, fd); status != 0) return -status;
  attempt->connector = this;
  attempt->poll.data = attempt.get();
  // Ignore libuv's generic status. OnAttemptEnded reads SO_ERROR.
  uv_poll_start(&attempt->poll, UV_WRITABLE, [](uv_poll_t* poll, int, int) {
    auto* ended = static_cast<Attempt*>(poll->data);
    ended->connector->OnAttemptEnded(ended);
  });
  attempts_.push_back(attempt.release());
  return 0;
}

void Connector::OnAttemptEnded(Attempt* attempt) {
  int error = 0;
  socklen_t length = sizeof(error);
  if (getsockopt(attempt->socket.Get(), SOL_SOCKET, SO_ERROR, &error, &length) != 0) error = errno;
  if (error == 0) return Finish(Drop(attempt));
  Drop(attempt);
  errors_.push_back(error);
  TryNext();
}

Descriptor Connector::Drop(Attempt* attempt) {
  std::erase(attempts_, attempt);
  // uv_close stops polling synchronously, so the descriptor can be closed or reused immediately.
  uv_close(reinterpret_cast<uv_handle_t*>(&attempt->poll),
           [](uv_handle_t* handle) { delete static_cast<Attempt*>(handle->data); });
  return std::move(attempt->socket);
}

// Must match `dialFailure` in src/transport/net/socket-errors.ts.
core::GatedReason Connector::Failure() const {
  const auto has = [this](int error) { return std::ranges::find(errors_, error) != errors_.end(); };
  if (std::ranges::any_of(errors_, IsOutOfDescriptors)) return core::GatedReason::kNoDescriptors;
  if (has(ETIMEDOUT)) return core::GatedReason::kTimeout;
  // kRefused implies that the process is gone, so do not report it if the process may be at another address.
  const bool refused = has(ECONNREFUSED) && !has(EHOSTUNREACH) && !stale_;
  return refused ? core::GatedReason::kRefused : core::GatedReason::kUnreachable;
}

void Connector::Finish(Descriptor connected) {
  if (connected.IsOpen()) progress_.connect_us = ElapsedUs() - progress_.lookup_us;
  Stop();
  // Move the callback to the stack, because it may delete this object.
  std::exchange(on_done_, nullptr)(std::move(connected), Failure());
}

}  // namespace skein::io
