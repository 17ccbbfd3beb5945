// Feeds synthetic heartbeats to one control plane.

#include "beating.h"

#include "hand_driven.h"

namespace skein::test {
namespace {

constexpr core::Uid kObserver = 1;
constexpr uint32_t kIntervalMs = 1000;

}  // namespace

Beating::Beating(uint32_t peers) : node_(&world_.Add(kObserver)) {
  for (uint32_t peer = 0; peer < peers; ++peer) {
    HandDriven connection(world_, *node_);
    core::Hello hello = HelloOf(*node_, 1, core::Lane::kControl);
    hello.uid = kObserver + 1 + peer;
    hello.bind = hello.advertised = {"10.0.0.2", static_cast<uint16_t>(1000 + peer)};
    connection.WriteHello(hello);
    connection.Write(core::FrameKind::kReady, {});
    node_->plane->Watch(hello.uid, hello.advertised, world_.now_us);
    links_.push_back(connection.Id());
  }
}

void Beating::Round() {
  ++sequence_;
  for (const core::ConnectionId link : links_) {
    world_.now_us += uint64_t{kIntervalMs} * 1000 / links_.size();
    const core::HeartbeatBody body{world_.now_us, 0, kIntervalMs};
    const auto frame = core::EncodeFrame(core::FrameKind::kHeartbeat, 0, sequence_, body);
    node_->plane->OnData(link, frame, world_.now_us);
  }
}

}  // namespace skein::test
