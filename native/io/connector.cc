// Uses connect() and uv_poll instead of uv_tcp_connect, because a uv_tcp_t cannot give up its descriptor.
// libuv's requests and handles outlive the Connector, so they are detached from it first.
#include "connector.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "../core/limits.h"
#include "keep_alive.h"

namespace skein::io {

struct Connector::Lookup {
  uv_getaddrinfo_t request{};
  uint16_t port = 0;
  Connector* connector = nullptr;
};

struct Connector::Attempt {
  uv_poll_t poll{};
  Descriptor socket;
  Connector* connector = nullptr;
};

namespace {

// Removes duplicates and alternates IPv4 and IPv6, so that a broken family costs only one attempt.
std::vector<SocketAddress> InterleaveFamilies(const std::vector<SocketAddress>& addresses) {
  std::vector<SocketAddress> families[2];
  for (const SocketAddress& address : addresses) {
    std::vector<SocketAddress>& family = families[address.Family() == addresses.front().Family() ? 0 : 1];
    if (std::ranges::find(family, address) == family.end()) family.push_back(address);
  }
  std::vector<SocketAddress> ordered;
  for (size_t at = 0; at < addresses.size(); ++at) {
    for (const std::vector<SocketAddress>& family : families) {
      if (at < family.size() && ordered.size() < core::limits::kResolvedAddressesMax) ordered.push_back(family[at]);
    }
  }
  return ordered;
}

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
  if (Lookup* lookup = std::exchange(lookup_, nullptr)) {
    lookup->connector = nullptr;
    // A running lookup cannot be cancelled. Its callback finds the null pointer.
    uv_cancel(reinterpret_cast<uv_req_t*>(&lookup->request));
  }
  while (!attempts_.empty()) Drop(attempts_.back());
  if (timer_ == nullptr) return;
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(timer_, nullptr)),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_timer_t*>(handle); });
}

void Connector::Connect(const SocketAddress& to) { OnResolved({to}); }

void Connector::Connect(const core::Endpoint& to) {
  // Literals never reach the resolver's threads.
  if (SocketAddress literal; ParseLiteral(to, &literal)) return Connect(literal);
  lookup_ = new Lookup{.port = to.port, .connector = this};
  lookup_->request.data = lookup_;
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  const auto on_resolved = [](uv_getaddrinfo_t* request, int status, addrinfo* found) {
    const std::unique_ptr<Lookup> lookup(static_cast<Lookup*>(request->data));
    const std::vector<SocketAddress> addresses = AddressesOf(status == 0 ? found : nullptr, lookup->port);
    uv_freeaddrinfo(found);
    Connector* self = lookup->connector;
    if (self == nullptr) return;
    self->lookup_ = nullptr;
    // Without file descriptors, the resolver reports an unknown name. Detect the real cause.
    if (addresses.empty() && !OpenStreamSocket(AF_UNIX).IsOpen()) self->errors_.push_back(errno);
    self->OnResolved(addresses);
  };
  if (uv_getaddrinfo(loop_, &lookup_->request, on_resolved, to.host.c_str(), nullptr, &hints) == 0) return;
  delete std::exchange(lookup_, nullptr);
  Finish({});
}

void Connector::OnResolved(const std::vector<SocketAddress>& addresses) {
  candidates_ = InterleaveFamilies(addresses);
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
  if (candidates_.empty()) return;
  if (timer_ == nullptr) {
    timer_ = new uv_timer_t;
    uv_timer_init(loop_, timer_);
    timer_->data = this;
  }
  const auto on_due = [](uv_timer_t* timer) { static_cast<Connector*>(timer->data)->TryNext(); };
  uv_timer_start(timer_, on_due, core::limits::kNextAddressMs, 0);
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
  // kRefused implies that the process is gone, so do not report it if another address was unreachable.
  return has(ECONNREFUSED) && !has(EHOSTUNREACH) ? core::GatedReason::kRefused : core::GatedReason::kUnreachable;
}

void Connector::Finish(Descriptor connected) {
  Stop();
  // Move the callback to the stack, because it may delete this object.
  std::exchange(on_done_, nullptr)(std::move(connected), Failure());
}

}  // namespace skein::io
