// A minimal control link to the node under test, built on skein's codecs. Arrivals carry kernel timestamps,
// so the scheduling of this process does not affect the measurement.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "frame.h"

namespace probe {

struct Arrival {
  skein::core::FrameKind kind;
  uint32_t sequence;
  uint64_t at_ns;  // CLOCK_REALTIME, of the segment that completed the read
};

uint64_t RealtimeNs();
// A new incarnation.
skein::core::Uid NewUid();

class Link {
 public:
  // Dials and completes the handshake as `uid`. Prints the reason and exits on failure.
  Link(const std::string& address, const std::string& cluster, skein::core::Uid uid,
       skein::core::Lane lane = skein::core::Lane::kControl);
  Link(const Link&) = delete;
  ~Link();

  int fd() const { return fd_; }

  // Requests heartbeats at this interval.
  void Watch(uint32_t interval_ms);
  // Sends a heartbeat that requests an echo. Returns the send time.
  uint64_t Beat(uint32_t sequence, uint32_t interval_ms);
  // Opens the stream of a data lane, sends one request to `topic` and acknowledges the response.
  void UseLane(skein::core::Lane lane, const std::string& topic);
  // Reads once without blocking, and appends the complete frames. Returns false at the end of the stream.
  bool Read(std::vector<Arrival>* arrivals);

 private:
  void Write(const uint8_t* bytes, size_t size);

  int fd_;
  skein::core::FrameReader reader_;
};

// Holds idle links and lanes to a node whose memory is measured, until stdin closes.
int RunIdle(const std::string& address, const std::string& cluster);

[[noreturn]] void Fail(const std::string& what);

}  // namespace probe
