// Priorities are read at each choice, because a message may begin to wait for a dial that is already queued.
#include "handshake_queue.h"

#include <uv.h>

#include <algorithm>
#include <utility>

#include "../core/limits.h"

namespace skein::io {
namespace {

uint64_t QueueNowUs() { return uv_hrtime() / 1000; }

}  // namespace

void HandshakeQueue::StartNext() {
  if (!std::exchange(woken_, false)) return;
  while (starting_ < core::limits::kTlsStartsMax) {
    Ticket* next = Choose();
    if (next == nullptr) return;
    ++turns_;
    next->queued_us_ = next->QueuedUs();
    waiting_.erase(*std::exchange(next->place_, std::nullopt));
    next->TakeSlots();
    next->on_turn_();
  }
}

HandshakeQueue::Ticket* HandshakeQueue::Choose() const {
  const bool by_age = (turns_ + 1) % core::limits::kTlsOldestEvery == 0;
  Ticket* best = nullptr;
  core::DialPriority best_priority{};
  for (Ticket* ticket : waiting_) {
    if (!ticket->HasRoom()) continue;
    const core::DialPriority priority = ticket->priority_();
    if (by_age || priority == core::DialPriority::kDetection) return ticket;
    if (best != nullptr && priority >= best_priority) continue;
    best = ticket;
    best_priority = priority;
  }
  return best;
}

void HandshakeQueue::OnRoom() {
  if (!waiting_.empty() && !std::exchange(woken_, true)) wake_();
}

HandshakeQueue::Ticket::Ticket(HandshakeQueue* queue, const std::string& address,
                               std::function<core::DialPriority()> priority, std::function<void()> on_turn)
    : queue_(queue),
      destination_(queue->destinations_.try_emplace(address).first),
      priority_(std::move(priority)),
      on_turn_(std::move(on_turn)),
      entered_us_(QueueNowUs()) {
  ++destination_->second.tickets;
  if (!queue->woken_ && queue->starting_ < core::limits::kTlsStartsMax && HasRoom()) {
    TakeSlots();
  } else {
    place_ = queue->waiting_.insert(queue->waiting_.end(), this);
  }
}

HandshakeQueue::Ticket::~Ticket() {
  if (IsWaiting()) {
    queue_->waiting_.erase(*place_);
  } else {
    OnStarted();
    --destination_->second.in_flight;
    queue_->OnRoom();
  }
  if (--destination_->second.tickets == 0) queue_->destinations_.erase(destination_);
}

uint64_t HandshakeQueue::Ticket::QueuedUs() const {
  if (!IsWaiting()) return queued_us_;
  const uint64_t now_us = QueueNowUs();
  const uint64_t until_us = HasRoom() ? now_us : destination_->second.full_since_us.value_or(now_us);
  return std::min(until_us - std::min(until_us, entered_us_), uint64_t{core::limits::kTlsQueueMaxMs} * 1000);
}

void HandshakeQueue::Ticket::OnStarted() {
  if (!std::exchange(starting_, false)) return;
  --queue_->starting_;
  queue_->OnRoom();
}

bool HandshakeQueue::Ticket::HasRoom() const {
  return destination_->second.in_flight < core::limits::kTlsDialsPerAddressMax;
}

void HandshakeQueue::Ticket::TakeSlots() {
  Destination& destination = destination_->second;
  starting_ = true;
  ++queue_->starting_;
  ++destination.in_flight;
  if (!HasRoom() && !destination.full_since_us.has_value()) destination.full_since_us = QueueNowUs();
}

}  // namespace skein::io
