// The state of one lane, which the source files of LaneTable share.
#pragma once

#include <cerrno>

#include "lane_table.h"

namespace skein::io {

inline LaneEvent EndOf(int error) {
  return error == ECONNRESET || error == EPIPE ? LaneEvent::kReset : LaneEvent::kError;
}

struct LaneTable::Lane {
  uv_poll_t poll{};
  LaneTable* table = nullptr;
  Descriptor socket;
  KeptBytes kept;
  std::unique_ptr<TlsSession> tls;
  std::vector<uint8_t> unsent;  // ciphertext or formerly held bytes that the kernel has not accepted yet
  std::unique_ptr<std::vector<uint8_t>> until_exit;  // plaintext; null before HoldUntilExit
  uint64_t burst_until_ns = 0;
  uint64_t held_since_ns = 0;
  size_t held_bytes = 0;  // not 0 while HeldWrites may use the socket; `unsent` is then empty
  uint32_t phase_writes = 0;
  uint64_t poll_window_ns = 0;
  WaitHistory waits[2];  // after a read, and after a write
  int32_t index = -1;
  int armed = 0;  // events that libuv polls for
  bool attached = false;
  bool reading = true;
  bool ended = false;          // the end has been reported
  bool write_blocked = false;  // a kWritable event is pending
  bool write_closed = false;   // shut down, or broken
  bool fin_owed = false;       // send FIN after `unsent`
  bool gathers = false;        // some held bytes are gathered ones
  bool deferred = false;
  bool owes_ack = false;
  // The error of a failed write, reported once the remaining data has been read.
  LaneEvent failure = LaneEvent::kEnded;

  bool Receives() const { return attached && reading && !ended; }
  // kWritable is reported only after Attach.
  bool AwaitsRoom() const { return attached && write_blocked; }
  // Polling cannot detect this, because the closing record was read together with the data.
  bool TlsHasEnded() const { return tls != nullptr && tls->State() != TlsState::kOpen; }
};

}  // namespace skein::io
