// An ordered set of keyed deadlines, so that one timer can serve all peers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace skein::core {

inline constexpr uint64_t kNever = UINT64_MAX;

// Equal deadlines fire in key order, for determinism.
//
// Postponing is lazy, because every heartbeat postpones a deadline. The entry keeps its position, and is
// reinserted only when it reaches the front.
template <typename Key>
class DeadlineTable {
 public:
  void Set(const Key& key, uint64_t at_us) {
    const auto [entry, added] = by_key_.try_emplace(key, Deadline{at_us, at_us});
    if (added) {
      ordered_.insert({at_us, key});
      return;
    }
    entry->second.at_us = at_us;
    if (at_us < entry->second.ordered_us) Move(entry);
  }

  void Clear(const Key& key) {
    const auto entry = by_key_.find(key);
    if (entry == by_key_.end()) return;
    ordered_.erase({entry->second.ordered_us, key});
    by_key_.erase(entry);
  }

  void ClearAll() {
    ordered_.clear();
    by_key_.clear();
  }

  // When `key` is due, kNever if it is not set.
  uint64_t At(const Key& key) const {
    const auto entry = by_key_.find(key);
    return entry == by_key_.end() ? kNever : entry->second.at_us;
  }

  uint64_t Next() {
    while (!ordered_.empty()) {
      const auto entry = by_key_.find(ordered_.begin()->second);
      if (entry->second.at_us == entry->second.ordered_us) return entry->second.at_us;
      Move(entry);
    }
    return kNever;
  }

  // Removes and returns the earliest key that is due.
  std::optional<Key> PopDue(uint64_t now_us) {
    if (const uint64_t next_us = Next(); next_us == kNever || next_us > now_us) return std::nullopt;
    Key key = ordered_.begin()->second;
    ordered_.erase(ordered_.begin());
    by_key_.erase(key);
    return key;
  }

 private:
  struct Deadline {
    uint64_t at_us;
    uint64_t ordered_us;  // its position in `ordered_`; never later than `at_us`
  };
  using Entry = typename std::map<Key, Deadline>::iterator;

  // Reinserts the entry at its real time, reusing the set's node to avoid an allocation.
  void Move(Entry entry) {
    auto node = ordered_.extract({entry->second.ordered_us, entry->first});
    node.value().first = entry->second.ordered_us = entry->second.at_us;
    ordered_.insert(std::move(node));
  }

  std::map<Key, Deadline> by_key_;
  std::set<std::pair<uint64_t, Key>> ordered_;
};

}  // namespace skein::core
