// Where a read of a data lane is split.
#include "../core/call_frames.h"

#include <cstring>
#include <initializer_list>
#include <vector>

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

bool StaysWhole(const Data& read) { return core::SplitPoint(read) == read.size(); }

TEST("a call includes the headers before it and the ack behind it") {
  for (const Data& call : {kRequest, kResponse}) {
    for (const Data& whole : {call, Join({kHeaders, call}), Join({call, kAck}), Join({kHeaders, call, kAck})}) {
      const Data read = Join({whole, kRequest});
      const auto [size, body] = core::FirstCall(read);
      CHECK(size == whole.size() && Data(body.begin(), body.end()) == Data(call.begin() + 20, call.end()));
      CHECK(core::SplitPoint(read) == whole.size());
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

TEST("a read is split up to four calls and 4 KiB") {
  CHECK(core::SplitPoint(Join({kResponse, kRequest, kRequest, kRequest})) == kResponse.size());
  CHECK(StaysWhole(Join({kResponse, kRequest, kRequest, kRequest, kRequest})));
  CHECK(core::SplitPoint(Join({kResponse, Frame(5, 4096 - 40)})) == kResponse.size());
  CHECK(StaysWhole(Join({kResponse, Frame(5, 4096 - 39)})));
}

TEST("only bytes that reach the kind can start with a response") {
  CHECK(core::StartsWithResponse(core::Bytes(kResponse).first(9)));
  CHECK(!core::StartsWithResponse(core::Bytes(kResponse).first(8)));
  CHECK(!core::StartsWithResponse(Join({kHeaders, kResponse})));
}

}  // namespace calls
}  // namespace
}  // namespace skein::test
