// An ordered set of keyed deadlines, so that one timer can serve all peers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "flat_map.h"

namespace skein::core {

inline constexpr uint64_t kNever = UINT64_MAX;

// Equal deadlines fire in key order, for determinism.
//
// Postponing and clearing are lazy, because every heartbeat postpones a deadline. The heap entry keeps its
// position, and is reinserted or dropped only when it reaches the front.
template <typename Key>
class DeadlineTable {
 public:
  void Set(const Key& key, uint64_t at_us) {
    Deadline& deadline = by_key_[key];
    deadline.at_us = at_us;
    if (at_us < deadline.queued_us) Queue(key, deadline);
  }

  void Clear(const Key& key) { by_key_.Take(key); }

  // When `key` is due, kNever if it is not set.
  uint64_t At(const Key& key) const {
    const Deadline* deadline = by_key_.Find(key);
    return deadline == nullptr ? kNever : deadline->at_us;
  }

  uint64_t Next() {
    while (!heap_.empty()) {
      const auto [queued_us, key] = heap_.front();
      Deadline* deadline = by_key_.Find(key);
      const bool current = deadline != nullptr && deadline->queued_us == queued_us;
      if (current && deadline->at_us == queued_us) return queued_us;
      PopFront();
      if (current) Queue(key, *deadline);
    }
    return kNever;
  }

  // Removes and returns the earliest key that is due.
  std::optional<Key> PopDue(uint64_t now_us) {
    if (const uint64_t next_us = Next(); next_us == kNever || next_us > now_us) return std::nullopt;
    const Key key = heap_.front().second;
    PopFront();
    Clear(key);
    return key;
  }

 private:
  struct Deadline {
    uint64_t at_us = kNever;
    uint64_t queued_us = kNever;  // the time of its entry in `heap_`; never later than `at_us`
  };

  void Queue(const Key& key, Deadline& deadline) {
    deadline.queued_us = deadline.at_us;
    if (heap_.size() > 2 * by_key_.size()) return Rebuild();
    heap_.emplace_back(deadline.queued_us, key);
    std::ranges::push_heap(heap_, std::greater());
  }

  void PopFront() {
    std::ranges::pop_heap(heap_, std::greater());
    heap_.pop_back();
  }

  // Drops the outdated entries, which bounds the heap.
  void Rebuild() {
    heap_.clear();
    for (const auto& [key, deadline] : by_key_) heap_.emplace_back(deadline.queued_us, key);
    std::ranges::make_heap(heap_, std::greater());
  }

  FlatMap<Key, Deadline> by_key_;
  std::vector<std::pair<uint64_t, Key>> heap_;
};

}  // namespace skein::core
