// With secrets, only an authenticated refusal is trusted.
#include <string_view>

#include "../core/limits.h"
#include "check.h"
#include "fake_auth.h"
#include "hand_driven.h"
#include "plane_world.h"

namespace skein::test {
namespace {

using core::Bytes;
using core::EventType;
using core::FrameKind;
using core::RefusalBody;
using core::RefusalReason;
using namespace std::string_view_literals;

constexpr core::Uid kThird = 0x300;

const std::vector<uint8_t> kShared(16, 's');

// Follows `docs/internals/protocol.md`, independently of the code under test.
std::vector<uint8_t> Proven(const RefusalBody& refusal, const std::vector<uint8_t>& secret, Bytes hello) {
  constexpr std::string_view kLabel = "skein refusal\0"sv;
  const auto length = static_cast<uint32_t>(hello.size());
  std::vector<uint8_t> body(sizeof(refusal));
  core::Store(body.data(), refusal);
  const Bytes parts[] = {{reinterpret_cast<const uint8_t*>(kLabel.data()), kLabel.size()},
                         {reinterpret_cast<const uint8_t*>(&length), sizeof(length)},
                         hello,
                         body};
  core::Proof proof;
  FakeAuth(0).Hmac(secret, parts, proof.data());
  body.push_back(1);
  body.insert(body.end(), proof.begin(), proof.end());
  return body;
}

RefusalBody RefusalBy(core::Uid uid, RefusalReason reason) {
  RefusalBody body{};
  body.uid = uid;
  body.reason = reason;
  body.version_min = body.version_max = core::limits::kProtocolVersionMax;
  return body;
}

// A node with a secret, and its dial to an address where the test answers.
struct Dialling {
  explicit Dialling(core::Uid expected = 0) : world(1), a(world.Add(kLow, {kShared})), b(world.Add(kHigh)) {
    world.Cut(a, b);
    a.plane->Connect(b.address, expected, world.now_us);
    world.Run(1000);
  }

  // Refuses the pending dial, waits for the next one, and returns the refused hello.
  SeenFrame Refuse(Bytes (*make)(const SeenFrame& hello, std::vector<uint8_t>* body)) {
    HandDriven dial = HandDriven::LastDial(world, a);
    const SeenFrame hello = dial.Last();
    std::vector<uint8_t> body;
    dial.Write(FrameKind::kRefusal, make(hello, &body));
    dial.End();
    const size_t dials = a.dialled.size();
    for (int left = 2000; left > 0 && a.dialled.size() == dials; --left) world.Run(10'000);
    CHECK(a.dialled.size() > dials);
    return hello;
  }

  World world;
  WorldNode& a;
  WorldNode& b;
};

uint32_t DialOf(const SeenFrame& hello) { return core::DecodeHelloBody(hello.body)->dial; }

TEST("an acceptor authenticates its refusal of any hello with a nonce") {
  World world(1);
  WorldNode& a = world.Add(kLow, {kOther, kShared});
  WorldNode& b = world.Add(kHigh);
  a.plane->Quarantine(kHigh, core::QuarantineReason::kDeathWatch, world.now_us);
  core::Hello hello = HelloOf(b, 1, core::Lane::kControl);
  for (uint8_t round = 0; round < 2; ++round) {
    hello.nonce.emplace();
    hello.nonce->fill(round);
    HandDriven peer(world, a);
    peer.WriteHello(hello);
    CHECK(peer.Refusal() == RefusalReason::kQuarantined);
    const std::vector<uint8_t> body = peer.Last().body;
    const std::vector<uint8_t> said = core::EncodeHelloBody(hello);
    const auto refusal = core::Load<RefusalBody>(body.data());
    const std::vector<uint8_t> first = Proven(refusal, kOther, said);
    const std::vector<uint8_t> second = Proven(refusal, kShared, said);
    std::vector<uint8_t> expected = first;
    expected[sizeof(RefusalBody)] = 2;
    expected.insert(expected.end(), second.end() - core::limits::kProofBytes, second.end());
    CHECK(body == expected);
  }
  hello.nonce.reset();
  HandDriven stranger(world, a);
  stranger.WriteHello(hello);
  CHECK(stranger.Refusal() == RefusalReason::kUnauthenticated);
  CHECK(stranger.Last().body.size() == sizeof(RefusalBody));
}

TEST("a quarantine refusal is trusted only if it is authenticated") {
  for (const bool shares : {true, false}) {
    World world(1);
    WorldNode& a = world.Add(kLow, {kShared});
    WorldNode& b = world.Add(kHigh, {shares ? kShared : kOther});
    b.plane->Quarantine(a.uid, core::QuarantineReason::kRemovedAfterDown, world.now_us);
    a.plane->Connect(b.address, b.uid, world.now_us);
    world.Run(5 * kSecondUs);
    CHECK(a.Count(EventType::kQuarantinedBy) == (shares ? 1 : 0));
    CHECK(shares ? a.Count(EventType::kRefused) == 1 : a.Count(EventType::kRefused) > 1);
    CHECK(a.Last(EventType::kRefused)->on == !shares);
    CHECK(!a.LinkedTo(b.uid, world.now_us));
  }
}

TEST("flipping any bit of a refusal invalidates it") {
  size_t bits = SIZE_MAX;
  size_t believed = 0;
  for (size_t bit = 0; bit <= bits; ++bit) {
    Dialling dialling;
    HandDriven dial = HandDriven::LastDial(dialling.world, dialling.a);
    std::vector<uint8_t> body =
        Proven(RefusalBy(kHigh, RefusalReason::kQuarantined), kShared, dial.Last().body);
    bits = body.size() * 8;
    if (bit < bits) body[bit / 8] ^= static_cast<uint8_t>(1u << (bit % 8));
    dial.Write(FrameKind::kRefusal, body);
    believed += dialling.a.Count(EventType::kQuarantinedBy);
    CHECK(dialling.a.Count(EventType::kRefused) + dialling.a.Count(EventType::kGated) > 0);
    CHECK(dialling.a.Last(EventType::kRefused) == nullptr ||
          dialling.a.Last(EventType::kRefused)->on == (bit < bits));
  }
  // Only the unmodified refusal is trusted.
  CHECK(believed == 1);
}

TEST("a refusal cannot be replayed on the next dial") {
  Dialling dialling(kHigh);
  static std::vector<uint8_t> recorded;
  dialling.Refuse([](const SeenFrame& hello, std::vector<uint8_t>* body) -> Bytes {
    recorded = Proven(RefusalBy(kHigh, RefusalReason::kBusy), kShared, hello.body);
    return *body = recorded;
  });
  CHECK(!dialling.a.Last(EventType::kRefused)->on);
  dialling.Refuse([](const SeenFrame&, std::vector<uint8_t>*) -> Bytes { return recorded; });
  CHECK(dialling.a.Count(EventType::kRefused) == 2 && dialling.a.Last(EventType::kRefused)->on);
}

TEST("an unauthenticated peer at a watched address neither reports gone nor answers a probe") {
  World world(1);
  WorldNode& a = world.Add(kLow, {kShared});
  WorldNode& b = world.Add(kHigh, {kShared});
  a.plane->Watch(b.uid, b.address, world.now_us);
  world.Run(kSecondUs);
  CHECK(a.LinkedTo(b.uid, world.now_us));
  world.Cut(a, b);
  a.plane->OnEnd(a.plane->Peers(world.now_us)[0].link, core::EndKind::kReset, world.now_us);
  a.plane->Probe(b.uid, b.address, world.now_us);
  world.Run(20'000);
  HandDriven dial = HandDriven::LastDial(world, a);
  std::vector<uint8_t> body(sizeof(RefusalBody));
  core::Store(body.data(), RefusalBy(kThird, RefusalReason::kBusy));
  dial.Write(FrameKind::kRefusal, body);
  CHECK(a.Last(EventType::kProbed)->reason == static_cast<uint8_t>(core::ProbeOutcome::kUnknown));
  CHECK(a.Count(EventType::kSuspicion) == 0 && a.Count(EventType::kIdentityChanged) == 0);
  CHECK(a.Last(EventType::kRefused)->on);
}

TEST("an unproven superseded raises the dial number by a bounded step") {
  Dialling dialling;
  constexpr auto kHighest = [](const SeenFrame&, std::vector<uint8_t>* body) -> Bytes {
    RefusalBody refusal = RefusalBy(kHigh, RefusalReason::kSuperseded);
    refusal.dial = UINT32_MAX;
    body->resize(sizeof(refusal));
    core::Store(body->data(), refusal);
    return *body;
  };
  uint32_t last = DialOf(dialling.Refuse(kHighest));
  for (int round = 0; round < 5; ++round) {
    const uint32_t next = DialOf(dialling.Refuse(kHighest));
    CHECK(next == last + core::limits::kUnprovenDialStepMax + 1);
    last = next;
  }
}

}  // namespace
}  // namespace skein::test
