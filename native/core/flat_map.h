// An ordered map in one sorted array. Heartbeats are so far apart that each finds the CPU cache cold, and a
// tree then costs one cache miss per level.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

namespace skein::core {

// Adding or removing a key moves the later entries, and invalidates iterators and pointers to values.
template <typename Key, typename Value>
class FlatMap {
 public:
  // Returns null if the key is absent.
  Value* Find(const Key& key) { return const_cast<Value*>(std::as_const(*this).Find(key)); }
  const Value* Find(const Key& key) const {
    const auto entry = std::ranges::lower_bound(entries_, key, {}, &Entry::first);
    return entry != entries_.end() && entry->first == key ? &entry->second : nullptr;
  }

  // Adds a default value if the key is absent.
  Value& operator[](const Key& key) {
    auto entry = std::ranges::lower_bound(entries_, key, {}, &Entry::first);
    if (entry == entries_.end() || entry->first != key) entry = entries_.emplace(entry, key, Value());
    return entry->second;
  }

  // Removes the key. Returns its value, or a default one if it was absent.
  Value Take(const Key& key) {
    const auto entry = std::ranges::lower_bound(entries_, key, {}, &Entry::first);
    if (entry == entries_.end() || entry->first != key) return Value();
    Value value = std::move(entry->second);
    entries_.erase(entry);
    return value;
  }

  void clear() { entries_.clear(); }
  bool empty() const { return entries_.empty(); }
  size_t size() const { return entries_.size(); }
  auto begin() const { return entries_.begin(); }
  auto end() const { return entries_.end(); }

 private:
  using Entry = std::pair<Key, Value>;

  std::vector<Entry> entries_;
};

}  // namespace skein::core
