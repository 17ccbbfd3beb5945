// The CPU's CRC32 instruction where it has one (0.1 ns a byte), a table of 256 words elsewhere.
#include "crc32c.h"

#include <array>

#if defined(__x86_64__)
#include <cpuid.h>
#include <nmmintrin.h>
#elif defined(__ARM_FEATURE_CRC32)
#include <arm_acle.h>
#endif

namespace skein::core {
namespace {

constexpr uint32_t kPolynomial = 0x82F63B78;  // reflected

constexpr std::array<uint32_t, 256> BuildTable() {
  std::array<uint32_t, 256> table{};
  for (uint32_t byte = 0; byte < 256; ++byte) {
    uint32_t value = byte;
    for (int bit = 0; bit < 8; ++bit) value = (value >> 1) ^ ((value & 1) != 0 ? kPolynomial : 0);
    table[byte] = value;
  }
  return table;
}

constexpr std::array<uint32_t, 256> kTable = BuildTable();

#if defined(__x86_64__)
// Uses CPUID directly, because `__builtin_cpu_supports` needs the compiler's runtime library.
bool HasCrcInstruction() {
  unsigned eax = 0, ebx = 0, ecx = 0, edx = 0;
  return __get_cpuid(1, &eax, &ebx, &ecx, &edx) != 0 && (ecx & bit_SSE4_2) != 0;
}

// For clang the instruction is a feature of its own since version 14.
#if defined(__clang__) && __has_include(<crc32intrin.h>)
__attribute__((target("sse4.2,crc32")))
#else
__attribute__((target("sse4.2")))
#endif
uint32_t Crc32cByInstruction(Bytes bytes, uint32_t previous) {
  uint64_t crc = static_cast<uint32_t>(~previous);
  const uint8_t* at = bytes.data();
  size_t left = bytes.size();
  for (; left >= 8; left -= 8, at += 8) crc = _mm_crc32_u64(crc, Load<uint64_t>(at));
  auto narrow = static_cast<uint32_t>(crc);
  for (; left > 0; --left, ++at) narrow = _mm_crc32_u8(narrow, *at);
  return ~narrow;
}
#elif defined(__ARM_FEATURE_CRC32)
uint32_t Crc32cByInstruction(Bytes bytes, uint32_t previous) {
  uint32_t crc = ~previous;
  const uint8_t* at = bytes.data();
  size_t left = bytes.size();
  for (; left >= 8; left -= 8, at += 8) crc = __crc32cd(crc, Load<uint64_t>(at));
  for (; left > 0; --left, ++at) crc = __crc32cb(crc, *at);
  return ~crc;
}
#endif

}  // namespace

uint32_t Crc32cByTable(Bytes bytes, uint32_t previous) {
  uint32_t crc = ~previous;
  for (const uint8_t byte : bytes) crc = (crc >> 8) ^ kTable[(crc ^ byte) & 0xff];
  return ~crc;
}

uint32_t Crc32c(Bytes bytes, uint32_t previous) {
#if defined(__x86_64__)
  static const bool has_instruction = HasCrcInstruction();
  return has_instruction ? Crc32cByInstruction(bytes, previous) : Crc32cByTable(bytes, previous);
#elif defined(__ARM_FEATURE_CRC32)
  return Crc32cByInstruction(bytes, previous);
#else
  return Crc32cByTable(bytes, previous);
#endif
}

}  // namespace skein::core
