// From an address to a connected descriptor: looks a name up and lets its addresses race. The next one is tried as
// soon as one has failed, or beside those that have not answered for kNextAddressMs; the first to connect wins. All calls and
// callbacks on the control thread.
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
  // Called once, with a descriptor that never blocks, or with one that is not open and the reason. A failure may
  // come out of Connect itself, a connection never does. The Connector may be deleted in this call.
  using OnDone = std::function<void(Descriptor connected, core::GatedReason failure)>;

  Connector(uv_loop_t* loop, OnDone on_done);
  // Gives up; nothing is called back any more.
  ~Connector();
  Connector(const Connector&) = delete;
  Connector& operator=(const Connector&) = delete;

  // One of these, once.
  void Connect(const core::Endpoint& to);
  // A stream socket of any family.
  void Connect(const SocketAddress& to);

 private:
  struct Lookup;
  struct Attempt;

  void OnResolved(const std::vector<SocketAddress>& addresses);
  void TryNext();
  void PlanNext();
  // 0 when it is under way, or else an errno.
  int Begin(const SocketAddress& address);
  void OnAttemptEnded(Attempt* attempt);
  // The descriptor of an attempt that is no longer polled.
  Descriptor Drop(Attempt* attempt);
  // What the attempts that have failed say together.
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
