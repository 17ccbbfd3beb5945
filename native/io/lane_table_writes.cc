// The writes of a LaneTable. See "Shared writes" in docs/internals/data-lanes.md.
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "lane_state.h"
#include "lane_table.h"

namespace skein::io {
namespace {

// This many small writes to a lane in one phase of the event loop start a burst, or extend it by kWriteBurstNs.
constexpr uint32_t kBurstWritesMin = 3;
constexpr uint64_t kWriteBurstNs = 5'000'000;
constexpr size_t kSmallWriteBytesMax = 8 * 1024;
// A lane sends its held bytes at this size or age, so that the peer can work during a long phase.
constexpr size_t kHeldBytesMax = 32 * 1024;
constexpr uint64_t kHoldNs = 300'000;

}  // namespace

size_t LaneTable::Write(int32_t index, Parts parts, WriteKind kind) {
  Lane* lane = Find(index);
  size_t total = 0;
  for (const core::Bytes part : parts) total += part.size();
  if (lane == nullptr || lane->write_closed || total == 0) return 0;
  if (lane->until_exit != nullptr) {
    for (const core::Bytes part : parts) lane->until_exit->insert(lane->until_exit->end(), part.begin(), part.end());
    return total;
  }
  const bool is_small =
      kind != WriteKind::kBatch && total <= kSmallWriteBytesMax && lane->unsent.empty() && !lane->write_blocked;
  if (is_small && (kind == WriteKind::kGathered || lane->gathers) && held_.Start()) {
    Gather(lane, parts, total);
    if (kind != WriteKind::kGathered) EndGathering(lane);
    return total;
  }
  // A write that cannot belong to a burst is counted after it has been sent.
  const bool is_isolated = is_small && lane->burst_until_ns == 0 && lane->phase_writes + 1 < kBurstWritesMin;
  if (is_small && !is_isolated) {
    const uint64_t now_ns = uv_hrtime();
    if (JoinsBurst(lane, now_ns) && held_.Start()) {
      Hold(lane, parts, total, now_ns);
      return total;
    }
  }
  SendHeld(lane);
  size_t taken = 0;
  if (lane->unsent.empty() && !lane->write_closed) {
    taken = lane->tls == nullptr ? Send(lane, parts) : SealAndSend(lane, parts);
  }
  if (taken < total && !lane->write_closed && !lane->write_blocked) {
    lane->write_blocked = true;
    Arm(lane);
  }
  if (is_isolated) CountWrite(lane);
  return taken;
}

void LaneTable::Gather(Lane* lane, Parts parts, size_t total) {
  const uint64_t now_ns = uv_hrtime();
  // The gathered writes of a lane count as one.
  if (!std::exchange(lane->gathers, true)) {
    gathering_.push_back(lane->index);
    JoinsBurst(lane, now_ns);
  }
  Hold(lane, parts, total, now_ns);
}

void LaneTable::SendGathered() {
  for (const int32_t index : gathering_) {
    if (Lane* lane = Find(index)) EndGathering(lane);
  }
  gathering_.clear();
}

void LaneTable::EndGathering(Lane* lane) {
  lane->gathers = false;
  if (lane->burst_until_ns == 0) SendHeld(lane);
}

void LaneTable::CountWrite(Lane* lane) {
  if (written_.empty()) {
    RunBeforeSleep();
    uv_check_start(&check_, [](uv_check_t* check) { static_cast<LaneTable*>(check->data)->EndPhase(); });
  }
  if (lane->phase_writes++ == 0) written_.push_back(lane->index);
}

bool LaneTable::JoinsBurst(Lane* lane, uint64_t now_ns) {
  CountWrite(lane);
  if (lane->phase_writes >= kBurstWritesMin) lane->burst_until_ns = now_ns + kWriteBurstNs;
  if (now_ns >= lane->burst_until_ns) lane->burst_until_ns = 0;
  return lane->burst_until_ns != 0;
}

void LaneTable::Hold(Lane* lane, Parts parts, size_t total, uint64_t now_ns) {
  if (lane->tls == nullptr) {
    held_.Add(lane->socket.Get(), parts, now_ns);
  } else {
    // Encrypt now, so that only this thread uses the session.
    const auto seal = [&](core::Bytes part) { return part.empty() || lane->tls->Seal(part, &sealed_); };
    const bool is_sealed = std::all_of(parts.begin(), parts.end(), seal);
    const core::Bytes records = sealed_;
    is_sealed ? held_.Add(lane->socket.Get(), {&records, 1}, now_ns) : BreakWrites(lane, LaneEvent::kError);
    sealed_.clear();
  }
  if (lane->held_bytes == 0) lane->held_since_ns = now_ns;
  lane->held_bytes += total;
  if (lane->held_bytes >= kHeldBytesMax || now_ns - lane->held_since_ns >= kHoldNs) SendHeld(lane);
}

void LaneTable::SendHeld(Lane* lane) {
  if (std::exchange(lane->held_bytes, 0) != 0) SendOrQueue(lane, held_.Take(lane->socket.Get()));
}

void LaneTable::EndPhase() {
  if (written_.empty()) return;
  SendGathered();
  for (const int32_t index : written_) {
    Lane* lane = Find(index);
    if (lane == nullptr) continue;
    lane->phase_writes = 0;
    SendHeld(lane);
  }
  written_.clear();
  held_.OnEmpty();
  uv_check_stop(&check_);
}

void LaneTable::HoldUntilExit(int32_t index) {
  Lane* lane = Find(index);
  if (lane != nullptr && lane->until_exit == nullptr) lane->until_exit = std::make_unique<std::vector<uint8_t>>();
}

void LaneTable::SendAtExit() {
  EndPhase();
  for (const Slot& slot : slots_) {
    if (slot.lane == nullptr || slot.lane->until_exit == nullptr) continue;
    const auto held = std::move(slot.lane->until_exit);
    const core::Bytes bytes = *held;
    if (!slot.lane->unsent.empty()) SendUnsent(slot.lane);
    Write(slot.lane->index, {&bytes, 1}, WriteKind::kBatch);
  }
}

size_t LaneTable::Send(Lane* lane, Parts parts) {
  ++send_count_;
  iovec vectors[kPartsMax];
  msghdr message{};
  message.msg_iov = vectors;
  for (const core::Bytes part : parts) {
    vectors[message.msg_iovlen++] = {const_cast<uint8_t*>(part.data()), part.size()};
  }
  ssize_t count;
  do {
    count = parts.size() == 1 ? send(lane->socket.Get(), parts[0].data(), parts[0].size(), kSendFlags)
                              : sendmsg(lane->socket.Get(), &message, kSendFlags);
  } while (count < 0 && errno == EINTR);
  NoteTraffic(lane, true);
  if (count < 0 && !WouldBlock(errno)) BreakWrites(lane, EndOf(errno));
  return count < 0 ? 0 : static_cast<size_t>(count);
}

void LaneTable::BreakWrites(Lane* lane, LaneEvent failure) {
  lane->write_closed = true;
  lane->write_blocked = false;
  lane->failure = failure;
  lane->unsent.clear();
  // The write consumed the socket's error, so force an EOF on the read side.
  shutdown(lane->socket.Get(), SHUT_RDWR);
}

size_t LaneTable::SealAndSend(Lane* lane, Parts parts) {
  size_t taken = 0;
  size_t offset = 0;  // in the first of `parts`
  while (!parts.empty() && lane->unsent.empty()) {
    size_t count = 0;
    while (!parts.empty() && count < tls_limits::kSealBytesMax && !lane->write_closed) {
      const size_t size = std::min<size_t>(parts[0].size() - offset, tls_limits::kSealBytesMax - count);
      if (size != 0 && !lane->tls->Seal(parts[0].subspan(offset, size), &sealed_)) {
        BreakWrites(lane, LaneEvent::kError);
      }
      count += size;
      offset += size;
      if (offset < parts[0].size()) continue;
      parts = parts.subspan(1);
      offset = 0;
    }
    SendSealed(lane);
    if (lane->write_closed) break;
    taken += count;
  }
  return taken;
}

void LaneTable::SendOrQueue(Lane* lane, core::Bytes bytes) {
  const size_t sent = lane->unsent.empty() && !bytes.empty() ? Send(lane, bytes) : 0;
  if (sent < bytes.size() && lane->failure == LaneEvent::kEnded) {
    lane->unsent.insert(lane->unsent.end(), bytes.begin() + static_cast<ptrdiff_t>(sent), bytes.end());
    Arm(lane);
  }
}

void LaneTable::SendSealed(Lane* lane) {
  SendHeld(lane);
  SendOrQueue(lane, sealed_);
  sealed_.clear();
}

void LaneTable::SendUnsent(Lane* lane) {
  const size_t sent = Send(lane, lane->unsent);
  lane->unsent.erase(lane->unsent.begin(), lane->unsent.begin() + static_cast<ptrdiff_t>(sent));
  if (!lane->unsent.empty()) return;
  std::vector<uint8_t>().swap(lane->unsent);
  if (std::exchange(lane->fin_owed, false)) shutdown(lane->socket.Get(), SHUT_WR);
}

}  // namespace skein::io
