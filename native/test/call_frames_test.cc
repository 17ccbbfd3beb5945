// Where the first call in a read of a data lane ends.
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

TEST("a call includes the headers before it and the ack behind it") {
  for (const Data& call : {kRequest, kResponse}) {
    for (const Data& whole : {call, Join({kHeaders, call}), Join({call, kAck}), Join({kHeaders, call, kAck})}) {
      const Data read = Join({whole, kRequest});
      const auto [size, body] = core::FirstCall(read);
      CHECK(size == whole.size() && Data(body.begin(), body.end()) == Data(call.begin() + 20, call.end()));
    }
  }
}

TEST("a read that starts with another frame has no first call") {
  for (const Data& other : {kMessage, Join({kAck, kAck}), Join({kHeaders, kHeaders}), Join({kHeaders, kAck})}) {
    CHECK(core::FirstCall(Join({other, kRequest})).size == 0);
  }
}

TEST("a call has only complete frames") {
  const Data read = Join({kHeaders, kRequest, kAck});
  const size_t without_ack = read.size() - kAck.size();
  for (size_t size = 0; size < read.size(); ++size) {
    CHECK(core::FirstCall(core::Bytes(read).first(size)).size == (size < without_ack ? 0 : without_ack));
  }
}

TEST("a frame whose length is impossible is no call") {
  for (const uint32_t length : {0u, 15u, 24u, 0xfffffffcu, 0xffffffffu}) {
    Data frame = kRequest;
    std::memcpy(frame.data(), &length, sizeof length);
    CHECK(core::FirstCall(frame).size == 0);
  }
}

TEST("only bytes that reach the kind can start with a response") {
  CHECK(core::StartsWithResponse(core::Bytes(kResponse).first(9)));
  CHECK(!core::StartsWithResponse(core::Bytes(kResponse).first(8)));
  CHECK(!core::StartsWithResponse(Join({kHeaders, kResponse})));
}

}  // namespace calls
}  // namespace
}  // namespace skein::test
