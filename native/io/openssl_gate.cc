// Uses an atomic count, not a mutex, so that a handshake never blocks heartbeats or messages on other
// threads.
#include "openssl_gate.h"

#include <openssl/crypto.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>

namespace skein::io {
namespace {

constexpr uint32_t kGateShut = 1u << 31;

// How many threads are inside, and kGateShut.
std::atomic<uint32_t> g_inside_openssl{0};

void ShutGate() {
  g_inside_openssl.fetch_or(kGateShut);
  while (g_inside_openssl.load() != kGateShut) usleep(100);
}

}  // namespace

void InsideOpenssl::Prepare() {
  // Handlers run in reverse order.
  [[maybe_unused]] static const int registered = (OPENSSL_init_crypto(0, nullptr), std::atexit(ShutGate));
}

InsideOpenssl::InsideOpenssl() {
  if ((g_inside_openssl.fetch_add(1) & kGateShut) == 0) return;
  g_inside_openssl.fetch_sub(1);
  for (;;) pause();
}

InsideOpenssl::~InsideOpenssl() { g_inside_openssl.fetch_sub(1); }

}  // namespace skein::io
