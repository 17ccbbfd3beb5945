// Polls instead of sleeping, while a frame is expected. See "Polling" in docs/internals/data-lanes.md.
#include <poll.h>

#include "lane_state.h"
#include "lane_table.h"

namespace skein::io {
namespace {

// After this many reads in a row, the event loop runs its other phases.
constexpr uint32_t kDirectReadsMax = 16;

}  // namespace

void LaneTable::BusyPoll(int32_t index, uint32_t micros) {
  if (Lane* lane = Find(index)) lane->poll_window_ns = uint64_t{micros} * 1000;
}

void LaneTable::NoteTraffic(Lane* lane, bool is_write) {
  if (lane->poll_window_ns == 0 || closing_) return;
  // Waits are measured with or without polling, so learning costs nothing.
  if (Lane* awaited = wait_.since_ns == 0 ? nullptr : Find(wait_.index)) {
    awaited->waits[wait_.follows_write].Add(!is_write && uv_hrtime() - wait_.since_ns <= awaited->poll_window_ns);
  }
  wait_ = {lane->index, is_write};
  RunBeforeSleep();
}

bool LaneTable::PollForFrames() {
  for (uint32_t reads = 0; wait_.since_ns == 0; ++reads) {
    Lane* const lane = Find(wait_.index);
    if (lane == nullptr) return false;
    uv_update_time(loop_);
    const int timeout_ms = uv_backend_timeout(loop_);
    if (timeout_ms == 0 || read_until_ns_ != 0) return true;
    const uint64_t from_ns = wait_.since_ns = uv_hrtime();
    // In a burst of writes, sleeping lets work gather into batches.
    const bool is_expected = lane->waits[wait_.follows_write].ExpectsFrame() && from_ns >= lane->burst_until_ns;
    if (!is_expected || !poll_budget_.Allows(from_ns)) return false;
    // The loop's descriptor is ready when any of its sockets is. What is ready already is left to the loop,
    // which serves all of them.
    pollfd polled[] = {{uv_backend_fd(loop_), POLLIN, 0}, {lane->Receives() ? lane->socket.Get() : -1, POLLIN, 0}};
    if (poll(polled, 2, 0) != 0) return false;
    const uint64_t next_timer_ns = timeout_ms < 0 ? UINT64_MAX : static_cast<uint64_t>(timeout_ms) * 1'000'000;
    bool is_ready = false;
    uint64_t polled_ns = 0;
    while (!is_ready && polled_ns < std::min(lane->poll_window_ns, next_timer_ns)) {
      is_ready = poll(polled, 2, 0) != 0;
      polled_ns = uv_hrtime() - from_ns;
    }
    poll_budget_.Charge(polled_ns, is_ready);
    uv_update_time(loop_);
    if (polled[1].revents == 0 || reads == kDirectReadsMax) return false;
    OnPoll(lane, 0, UV_READABLE);
    EndPhase();
    // The handlers have taken time, which the loop would otherwise add to its sleep.
    uv_update_time(loop_);
  }
  return false;
}

}  // namespace skein::io
