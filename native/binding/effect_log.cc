// Serialises a simulated control plane's effects and events into consecutive records.
#include "effect_log.h"

#include <cstring>
#include <utility>

#include "../core/limits.h"
#include "../io/event_record.h"

namespace skein::binding {

void EffectLog::Begin() { used_ = sizeof(double); }

void EffectLog::SetNextDeadline(double at_us) {
  std::memcpy(spilled_.empty() ? memory_.data() : spilled_.data(), &at_us, sizeof(at_us));
}

size_t EffectLog::End(std::vector<uint8_t>* spilled) {
  if (spilled_.empty()) return used_;
  *spilled = std::exchange(spilled_, {});
  return 0;
}

uint8_t* EffectLog::Reserve(size_t bytes) {
  const size_t at = used_;
  used_ += bytes;
  if (spilled_.empty()) {
    if (used_ <= memory_.size()) return memory_.data() + at;
    spilled_.assign(memory_.begin(), memory_.begin() + static_cast<ptrdiff_t>(at));
  }
  spilled_.resize(used_);
  return spilled_.data() + at;
}

void EffectLog::Append(EffectRecord record, core::ConnectionId id, core::Bytes payload, core::Bytes more) {
  const size_t size = payload.size() + more.size();
  record.record_bytes = io::PaddedTo8(sizeof(record) + size);
  record.connection = static_cast<double>(id);
  record.payload_bytes = static_cast<uint32_t>(size);
  uint8_t* to = Reserve(record.record_bytes);
  std::memcpy(to, &record, sizeof(record));
  to += sizeof(record);
  if (!payload.empty()) std::memcpy(to, payload.data(), payload.size());
  if (!more.empty()) std::memcpy(to + payload.size(), more.data(), more.size());
}

void EffectLog::Written(core::ConnectionId id, uint64_t bytes) {
  const auto stream = streams_.find(id);
  if (stream != streams_.end()) stream->second.written += bytes;
}

core::ConnectionId EffectLog::LinkTo(core::Uid uid) const {
  const auto link = links_.find(uid);
  return link == links_.end() ? 0 : link->second;
}

uint64_t EffectLog::UnwrittenBytes(core::ConnectionId id) const {
  const auto stream = streams_.find(id);
  return stream == streams_.end() ? 0 : stream->second.queued - stream->second.written;
}

// ------------------------------------------------------------------ core::Effects

void EffectLog::Dial(core::ConnectionId id, const core::Endpoint& to) {
  streams_[id] = {};
  const core::Bytes host(reinterpret_cast<const uint8_t*>(to.host.data()), to.host.size());
  Append({.type = EffectType::kDial, .port = to.port}, id, host);
}

uint64_t EffectLog::Write(core::ConnectionId id, core::Bytes head, core::Bytes body) {
  Stream& stream = streams_[id];
  stream.queued += head.size() + body.size();
  Append({.type = EffectType::kWrite}, id, head, body);
  return stream.queued;
}

uint64_t EffectLog::WrittenBytes(core::ConnectionId id) const {
  const auto stream = streams_.find(id);
  return stream == streams_.end() ? 0 : stream->second.written;
}

void EffectLog::Shutdown(core::ConnectionId id) { Append({.type = EffectType::kShutdown}, id, {}); }

void EffectLog::Reset(core::ConnectionId id) { streams_[id].reset = true; }

void EffectLog::Destroy(core::ConnectionId id) {
  const auto stream = streams_.extract(id);
  const bool reset = !stream.empty() && stream.mapped().reset;
  Append({.type = EffectType::kDestroy, .reset = static_cast<uint8_t>(reset)}, id, {});
}

// Writes two records: the bytes received after the handshake, then the kLaneOpened event.
void EffectLog::HandOver(core::ConnectionId id, const core::LaneHandOver& lane, core::Bytes unread) {
  streams_.erase(id);
  Append({.type = EffectType::kUnread}, id, unread);
  core::Event event{.type = core::EventType::kLaneOpened, .attempts = lane.dial};
  event.connection = id;
  event.lane = lane.lane;
  event.dialler = lane.dialler;
  event.peer = &lane.peer;
  Emit(event);
}

bool EffectLog::Emit(const core::Event& event) {
  if (event.type == core::EventType::kMessage) {
    if (inbox_bytes_ + event.bytes.size() > core::limits::kInboxBytesMax) return false;
    inbox_bytes_ += event.bytes.size();
    const io::MessageRecord head = io::MessageHead(event, 0, static_cast<uint32_t>(event.bytes.size()));
    uint8_t* to = Reserve(head.record_bytes);
    std::memcpy(to, &head, sizeof(head));
    if (!event.bytes.empty()) std::memcpy(to + sizeof(head), event.bytes.data(), event.bytes.size());
    return true;
  }
  if (event.type == core::EventType::kLinkUp) links_[event.uid] = event.connection;
  if (event.type == core::EventType::kLinkDown) links_.erase(event.uid);
  const std::vector<uint8_t> record = io::EncodeEvent(event);
  std::memcpy(Reserve(record.size()), record.data(), record.size());
  return true;
}

bool EffectLog::InboxFull() const { return inbox_bytes_ >= core::limits::kInboxBytesMax; }

}  // namespace skein::binding
