// The memory through which the numbers of an event or of a straight write pass between JavaScript and the addon. Each
// Node-API conversion would run more code, and after a sleep that code is in no cache. The layout must match
// src/transport/data/stage.ts. A change needs a new `kLayout` in addon.cc.
#pragma once

#include <cstddef>
#include <cstdint>

namespace skein::binding {

struct Stage {
  static constexpr size_t kHeaderBytes = 20;
  static constexpr size_t kAckBytes = 36;
  // The room for a headers frame, which ends where the frame of its call begins.
  static constexpr size_t kCallAt = 3 * 1024 + kHeaderBytes;
  static constexpr size_t kBodyAt = kCallAt + kHeaderBytes;
  static constexpr size_t kBodyBytesMax = 12 * 1024;

  // The monotonic clock at the start of a data event, and how long the event loop had slept by then.
  double now_ms;
  double idle_ms;

  // Valid during a callback and its microtasks, and otherwise 0.
  struct Event {
    int32_t index;
    uint32_t kind;
    uint32_t bytes;
    // JavaScript sets the rest.
    uint32_t consumed;
    uint32_t read;
    uint32_t owes_ack;
    uint32_t timed_handlers;
    uint32_t responses_due;
  } event;

  // A write has the bytes of `frames` from `from` on: the headers frame, if any, the call, and `ack_bytes` of `ack`.
  uint32_t from;
  uint32_t body_bytes;
  uint32_t ack_bytes;
  uint32_t taken;
  int32_t index;
  uint32_t gathers;
  uint8_t ack[kAckBytes];
  uint8_t frames[kBodyAt + kBodyBytesMax + kAckBytes];
};

}  // namespace skein::binding
