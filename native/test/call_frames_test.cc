// Where a read of a data lane is split.
#include "../core/call_frames.h"

#include <cstring>
#include <initializer_list>
#include <vector>

#include "../core/split_budget.h"
#include "check.h"

namespace skein::test {
namespace {
namespace calls {

using Data = std::vector<uint8_t>;

Data Frame(uint8_t kind, size_t body_bytes) {
  Data frame(20 + body_bytes, kind);
  const auto length = static_cast<uint32_t>(frame.size() - 4);
  std::memcpy(frame.data(), &length, sizeof length);
  return frame;
}

Data Join(std::initializer_list<Data> parts) {
  Data all;
  for (const Data& part : parts) all.insert(all.end(), part.begin(), part.end());
  return all;
}

const Data kAck = Frame(2, 16);
const Data kMessage = Frame(4, 3);
const Data kRequest = Frame(5, 7);
const Data kResponse = Frame(6, 0);
const Data kHeaders = Frame(16, 11);

bool StaysWhole(const Data& read) { return core::SplitBudget().CallbacksFor(read) == 1; }

Data Requests(size_t count) {
  Data read;
  for (size_t made = 0; made < count; ++made) read = Join({read, kRequest});
  return read;
}

core::SplitBudget WithoutCredit() {
  core::SplitBudget budget;
  const Data read = Requests(64);
  for (int reads = 0; reads < 64; ++reads) CHECK(budget.CallbacksFor(read) == 64);
  return budget;
}

TEST("a call includes the headers before it and the ack behind it") {
  for (const Data& call : {kRequest, kResponse}) {
    for (const Data& whole : {call, Join({kHeaders, call}), Join({call, kAck}), Join({kHeaders, call, kAck})}) {
      const Data read = Join({whole, kRequest});
      const auto [size, body] = core::FirstCall(read);
      CHECK(size == whole.size() && Data(body.begin(), body.end()) == Data(call.begin() + 20, call.end()));
      CHECK(core::CountCalls(read) == 2);
      CHECK(StaysWhole(whole));
    }
  }
}

TEST("a read with any frame outside a call stays whole") {
  for (const Data& other : {kMessage, Join({kAck, kAck}), Join({kHeaders, kHeaders}), Join({kHeaders, kAck})}) {
    CHECK(core::FirstCall(Join({other, kRequest})).size == 0);
    CHECK(StaysWhole(Join({other, kRequest, kRequest})));
    CHECK(StaysWhole(Join({kRequest, other, kRequest})));
    CHECK(StaysWhole(Join({kRequest, kRequest, other})));
  }
}

TEST("a read that ends within a call stays whole") {
  const Data read = Join({kRequest, kHeaders, kRequest, kAck});
  for (size_t size = 0; size < read.size(); ++size) {
    const Data part(read.begin(), read.begin() + static_cast<ptrdiff_t>(size));
    CHECK(StaysWhole(part) == (size != read.size() - kAck.size()));
  }
}

TEST("a frame whose length is impossible is no call") {
  for (const uint32_t length : {0u, 15u, 24u, 0xfffffffcu, 0xffffffffu}) {
    Data frame = kRequest;
    std::memcpy(frame.data(), &length, sizeof length);
    CHECK(core::FirstCall(frame).size == 0);
    CHECK(StaysWhole(Join({kRequest, frame})));
  }
}

TEST("a read of up to four calls and 4 KiB is split without credit") {
  CHECK(WithoutCredit().CallbacksFor(Join({kResponse, Requests(3)})) == 4);
  CHECK(WithoutCredit().CallbacksFor(Join({kResponse, Requests(4)})) == 1);
  CHECK(WithoutCredit().CallbacksFor(Join({kResponse, Frame(5, 4096 - 40)})) == 2);
  CHECK(WithoutCredit().CallbacksFor(Join({kResponse, Frame(5, 4096 - 39)})) == 1);
}

TEST("with credit, a read of up to 64 calls and 16 KiB is split") {
  CHECK(core::SplitBudget().CallbacksFor(Requests(64)) == 64);
  CHECK(StaysWhole(Requests(65)));
  CHECK(!StaysWhole(Join({kResponse, Frame(5, 16384 - 40)})));
  CHECK(StaysWhole(Join({kResponse, Frame(5, 16384 - 39)})));
}

TEST("sustained batches and other frames earn no credit") {
  core::SplitBudget budget = WithoutCredit();
  for (int reads = 0; reads < 100; ++reads) {
    CHECK(budget.CallbacksFor(kMessage) == 1);
    CHECK(budget.CallbacksFor(Requests(5)) == 1);
  }
}

TEST("each read of a few calls pays for one call of a larger read") {
  for (const Data& few : {kRequest, Frame(5, 8000), Requests(4)}) {
    core::SplitBudget budget = WithoutCredit();
    for (int reads = 0; reads < 7; ++reads) budget.CallbacksFor(few);
    CHECK(budget.CallbacksFor(Requests(8)) == 1);
    CHECK(budget.CallbacksFor(Requests(7)) == 7);
    CHECK(budget.CallbacksFor(Requests(5)) == 1);
  }
}

TEST("a long quiet time earns no more credit than a new thread has") {
  core::SplitBudget budget;
  for (int reads = 0; reads < 10'000; ++reads) budget.CallbacksFor(kRequest);
  const Data read = Requests(64);
  for (int reads = 0; reads < 65; ++reads) CHECK(budget.CallbacksFor(read) == (reads < 64 ? 64 : 1));
}

TEST("only bytes that reach the kind can start with a response") {
  CHECK(core::StartsWithResponse(core::Bytes(kResponse).first(9)));
  CHECK(!core::StartsWithResponse(core::Bytes(kResponse).first(8)));
  CHECK(!core::StartsWithResponse(Join({kHeaders, kResponse})));
}

}  // namespace calls
}  // namespace
}  // namespace skein::test
