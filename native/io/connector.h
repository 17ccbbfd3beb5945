// Resolves a host and races connects to its addresses (Happy Eyeballs). The next attempt starts when one
// fails or after kNextAddressMs, and the first to connect wins. Control thread only.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>
#include <vector>

#include "../core/effects.h"
#include "descriptor.h"
#include "resolver.h"
#include "socket_address.h"

namespace skein::io {

// How a dial finds its addresses.
struct Route {
  Resolver* resolver = nullptr;  // must outlive the Connector
  // For a lane: the remote address of its control link.
  std::optional<SocketAddress> link{};
  // The link was dialled to the same name, and its address is not in doubt.
  bool skips_lookup = false;
};

class Connector {
 public:
  // Called once, with a non-blocking descriptor, or with a closed one and the reason. Only failures can be
  // reported synchronously. The callback may delete the Connector.
  using OnDone = std::function<void(Descriptor connected, core::GatedReason failure)>;

  Connector(uv_loop_t* loop, OnDone on_done);
  // Cancels all attempts. No callback follows.
  ~Connector();
  Connector(const Connector&) = delete;
  Connector& operator=(const Connector&) = delete;

  // Call exactly one of these overloads, once.
  void Connect(const core::Endpoint& to, const Route& route);
  // A stream socket of any family.
  void Connect(const SocketAddress& to);

  const core::DialProgress& Progress() const { return progress_; }

 private:
  struct Attempt;

  // The last good answer. Without a fresh one, a lane also tries the address of its link.
  std::vector<SocketAddress> Known() const;
  void EndLookup();
  void OnResolved(std::vector<SocketAddress> addresses);
  void StartTimer(uint64_t ms);
  uint64_t ElapsedUs() const { return (uv_hrtime() - started_ns_) / 1000; }
  void TryNext();
  void PlanNext();
  // Starts an attempt. Returns 0 or an errno.
  int Begin(const SocketAddress& address);
  void OnAttemptEnded(Attempt* attempt);
  // Stops polling an attempt and returns its descriptor.
  Descriptor Drop(Attempt* attempt);
  // Combines the errors of all failed attempts into one reason.
  core::GatedReason Failure() const;
  // Ends the look-up and all attempts.
  void Stop();
  void Finish(Descriptor connected);

  uv_loop_t* const loop_;
  OnDone on_done_;
  const uint64_t started_ns_ = uv_hrtime();
  core::Endpoint to_;
  Route route_;
  core::DialProgress progress_;
  bool stale_ = false;  // the candidates come from an answer that may be outdated
  std::vector<SocketAddress> candidates_;  // taken from the back
  std::vector<Attempt*> attempts_;
  uv_timer_t* timer_ = nullptr;  // only for a name
  std::vector<int> errors_;
};

}  // namespace skein::io
