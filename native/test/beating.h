// A control plane that watches synthetic peers, so that its own cost can be measured in isolation.
#pragma once

#include <vector>

#include "plane_world.h"

namespace skein::test {

class Beating {
 public:
  explicit Beating(uint32_t peers);

  // Sends one heartbeat per peer, spread evenly over an interval.
  void Round();

  const WorldNode& Observer() const { return *node_; }

 private:
  World world_{1};
  WorldNode* node_;
  std::vector<core::ConnectionId> links_;
  uint32_t sequence_ = 0;
};

}  // namespace skein::test
