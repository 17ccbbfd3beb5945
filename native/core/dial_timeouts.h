// Adapts the connect timeout to each address, like `src/transport/control/plane-context.ts`. It starts at
// `connect_timeout_ms`, doubles after a timeout, and follows the duration of the last handshake.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "effects.h"
#include "limits.h"

namespace skein::core {

class DialTimeouts {
 public:
  explicit DialTimeouts(uint32_t base_ms) : base_us_(uint64_t{base_ms} * 1000) {}

  // Returns the time that a dial may take, including its lookup. `progress` is empty on simulated sockets,
  // which do not retransmit a SYN and so gain nothing from a longer connect.
  uint64_t AllowedUs(const std::string& address, bool open, const std::optional<DialProgress>& progress) const {
    const uint64_t timeout_us = Of(address);
    if (!progress.has_value()) return open ? timeout_us : base_us_;
    if (!progress->connect_us.has_value()) return progress->lookup_us + std::min(timeout_us, UnansweredMaxUs());
    return progress->lookup_us + progress->queued_us +
           std::max(timeout_us, Bounded(limits::kDialMargin * *progress->connect_us));
  }

  void OnTimeout(const std::string& address, bool open, const std::optional<DialProgress>& progress) {
    if (open || (progress.has_value() && progress->connect_us.has_value())) {
      Set(address, 2 * Of(address));
    } else if (progress.has_value()) {
      Set(address, std::max(Of(address), UnansweredMaxUs()));
    }
  }

  void OnHandshake(const std::string& address, uint64_t took_us) { Set(address, limits::kDialMargin * took_us); }

 private:
  uint64_t Of(const std::string& address) const {
    const auto entry = raised_.find(address);
    return entry == raised_.end() ? base_us_ : entry->second;
  }

  // TCP retransmits a SYN at growing intervals, so a longer wait would delay the end of a partition.
  uint64_t UnansweredMaxUs() const {
    return std::max(base_us_, std::min(2 * base_us_, uint64_t{limits::kUnansweredConnectMaxMs} * 1000));
  }

  uint64_t Bounded(uint64_t us) const {
    return std::min({us, limits::kDialGrowthMax * base_us_, uint64_t{limits::kDialTimeoutMaxMs} * 1000});
  }

  void Set(const std::string& address, uint64_t wanted_us) {
    const uint64_t timeout_us = Bounded(wanted_us);
    raised_.erase(address);
    if (timeout_us <= base_us_) return;
    if (raised_.size() >= limits::kWantedPeersMax) raised_.clear();
    raised_.emplace(address, timeout_us);
  }

  const uint64_t base_us_;
  // Only timeouts above the configured one are stored. They outlive the targets of on-demand dials.
  std::map<std::string, uint64_t> raised_;
};

}  // namespace skein::core
