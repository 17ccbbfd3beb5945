// Decides when the TLS dials of this process start their handshakes, like
// `src/transport/net/queued-tls.ts`, which explains the rules. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>

#include "../core/effects.h"

namespace skein::io {

class HandshakeQueue {
 public:
  class Ticket;

  // `wake` must cause a later call of StartNext, outside of any input of a control plane.
  explicit HandshakeQueue(std::function<void()> wake) : wake_(std::move(wake)) {}

  // Starts as many queued handshakes as the limits allow.
  void StartNext();

 private:
  struct Destination {
    uint32_t tickets = 0;
    uint32_t in_flight = 0;
    // When it reached its limit, unless it has completed a handshake since.
    std::optional<uint64_t> full_since_us;
  };
  using Destinations = std::map<std::string, Destination>;

  Ticket* Choose() const;
  void OnRoom();

  const std::function<void()> wake_;
  Destinations destinations_;
  std::list<Ticket*> waiting_;
  uint32_t starting_ = 0;
  uint32_t turns_ = 0;
  bool woken_ = false;
};

// The place of one handshake in the queue, and later its slots. The destructor releases both.
class HandshakeQueue::Ticket {
 public:
  // Unless the new ticket IsWaiting, its handshake may start at once, and `on_turn` is not called.
  Ticket(HandshakeQueue* queue, const std::string& address, std::function<core::DialPriority()> priority,
         std::function<void()> on_turn);
  ~Ticket();
  Ticket(const Ticket&) = delete;
  Ticket& operator=(const Ticket&) = delete;

  bool IsWaiting() const { return place_.has_value(); }
  // The wait so far, without the time for which the address has been at its limit and silent.
  uint64_t QueuedUs() const;
  // The ClientHello is ready, so the handshake now waits for the peer.
  void OnStarted();
  void OnAnswered() { destination_->second.full_since_us.reset(); }

 private:
  friend class HandshakeQueue;

  bool HasRoom() const;
  void TakeSlots();

  HandshakeQueue* const queue_;
  const Destinations::iterator destination_;
  const std::function<core::DialPriority()> priority_;
  const std::function<void()> on_turn_;
  const uint64_t entered_us_;
  std::optional<std::list<Ticket*>::iterator> place_;
  uint64_t queued_us_ = 0;
  bool starting_ = false;
};

}  // namespace skein::io
