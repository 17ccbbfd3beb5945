// The layout of a data frame must match src/wire/data-frame.ts.
#include "call_frames.h"

#include <cstdint>
#include <cstring>

namespace skein::core {
namespace {

constexpr size_t kDataKindAt = 8;
constexpr size_t kDataBodyAt = 20;

// The values of `DataKind` in the schema.
constexpr uint8_t kAckKind = 2;
constexpr uint8_t kRequestKind = 5;
constexpr uint8_t kResponseKind = 6;
constexpr uint8_t kHeadersKind = 16;

// Returns the size of the frame at the start of `bytes`, or 0 unless it is complete and has this kind.
size_t SizeOfFrame(Bytes bytes, uint8_t kind) {
  if (bytes.size() < kDataBodyAt || bytes[kDataKindAt] != kind) return 0;
  uint32_t length = 0;
  std::memcpy(&length, bytes.data(), sizeof length);
  const size_t size = size_t{length} + sizeof length;
  return size >= kDataBodyAt && size <= bytes.size() ? size : 0;
}

}  // namespace

CallFrames FirstCall(Bytes bytes) {
  const size_t at = SizeOfFrame(bytes, kHeadersKind);
  const Bytes rest = bytes.subspan(at);
  const size_t size = SizeOfFrame(rest, StartsWithResponse(rest) ? kResponseKind : kRequestKind);
  if (size == 0) return {};
  return {at + size + SizeOfFrame(rest.subspan(size), kAckKind), rest.first(size).subspan(kDataBodyAt)};
}

bool StartsWithResponse(Bytes bytes) { return bytes.size() > kDataKindAt && bytes[kDataKindAt] == kResponseKind; }

}  // namespace skein::core
