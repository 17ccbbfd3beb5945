// Resolves a host and races connects to its addresses (Happy Eyeballs). The next attempt starts when one
// fails or after kNextAddressMs, and the first to connect wins. Control thread only.
#pragma once

#include <uv.h>

#include <functional>
#include <vector>

#include "../core/events.h"
#include "descriptor.h"
#include "socket_address.h"

namespace skein::io {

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
  void Connect(const core::Endpoint& to);
  // A stream socket of any family.
  void Connect(const SocketAddress& to);

 private:
  struct Lookup;
  struct Attempt;

  void OnResolved(const std::vector<SocketAddress>& addresses);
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
  Lookup* lookup_ = nullptr;
  std::vector<SocketAddress> candidates_;  // taken from the back
  std::vector<Attempt*> attempts_;
  uv_timer_t* timer_ = nullptr;  // only for a name with several addresses
  std::vector<int> errors_;
};

}  // namespace skein::io
