// Implements core::Effects for the simulator. It records effects in a buffer, which JavaScript applies after
// the call. Like NodeHost, it tracks unwritten bytes and the size of the inbox.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

#include "../core/control_plane.h"

namespace skein::binding {

// Starts at 64, because effects and events share one log. `src/transport/native/native-plane.ts` reads it.
enum class EffectType : uint8_t { kDial = 64, kWrite, kShutdown, kDestroy, kUnread };

struct EffectRecord {
  uint32_t record_bytes = 0;  // whole record, a multiple of eight
  EffectType type = EffectType::kWrite;
  uint8_t reset = 0;  // kDestroy only
  uint16_t port = 0;  // kDial only
  double connection = 0;
  uint32_t payload_bytes = 0;  // size of the payload: data to write, the host to dial, or unread lane data
  uint32_t reserved = 0;
};

static_assert(sizeof(EffectRecord) == 24 && offsetof(EffectRecord, reset) == 5);
static_assert(offsetof(EffectRecord, port) == 6 && offsetof(EffectRecord, connection) == 8);
static_assert(offsetof(EffectRecord, payload_bytes) == 16);

class EffectLog final : public core::Effects {
 public:
  // All logs of a thread share `memory`, so the caller must read a log before the next call.
  explicit EffectLog(std::span<uint8_t> memory) : memory_(memory) {}

  // Starts a log, reserving space at the front for the next deadline.
  void Begin();
  void SetNextDeadline(double at_us);
  // Returns the log's length in `memory`. If it did not fit, returns 0 and moves the log to `spilled`.
  size_t End(std::vector<uint8_t>* spilled);

  void Accepted(core::ConnectionId id) { streams_[id] = {}; }
  void Written(core::ConnectionId id, uint64_t bytes);
  size_t StreamCount() const { return streams_.size(); }
  // 0 when there is no link.
  core::ConnectionId LinkTo(core::Uid uid) const;
  uint64_t UnwrittenBytes(core::ConnectionId id) const;
  void SetLoopAge(uint32_t loop_age_ms) { loop_age_ms_ = loop_age_ms; }
  // JavaScript has taken all messages so far.
  void InboxTaken() { inbox_bytes_ = 0; }
  // Rejects further sends. Needed on close, which emits no kLinkDown.
  void ForgetLinks() { links_.clear(); }

  void Dial(core::ConnectionId id, const core::Endpoint& to) override;
  uint64_t Write(core::ConnectionId id, core::Bytes head, core::Bytes body) override;
  uint64_t WrittenBytes(core::ConnectionId id) const override;
  void Shutdown(core::ConnectionId id) override;
  void Reset(core::ConnectionId id) override;
  void Destroy(core::ConnectionId id) override;
  void HandOver(core::ConnectionId id, const core::LaneHandOver& lane, core::Bytes unread) override;
  bool Emit(const core::Event& event) override;
  bool InboxFull() const override;
  uint32_t LoopAgeMs(uint64_t) override { return loop_age_ms_; }

 private:
  struct Stream {
    uint64_t queued = 0;
    uint64_t written = 0;
    bool reset = false;
  };

  void Append(EffectRecord record, core::ConnectionId id, core::Bytes payload, core::Bytes more = {});
  // Reserves space for one record. The pointer is valid until the next call.
  uint8_t* Reserve(size_t bytes);

  const std::span<uint8_t> memory_;
  size_t used_ = sizeof(double);
  // Holds the whole log if it outgrows `memory_`. Otherwise empty.
  std::vector<uint8_t> spilled_;

  std::unordered_map<core::ConnectionId, Stream> streams_;
  std::unordered_map<core::Uid, core::ConnectionId> links_;
  uint64_t inbox_bytes_ = 0;
  uint32_t loop_age_ms_ = 0;
};

}  // namespace skein::binding
