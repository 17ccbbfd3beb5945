// Turns conditions that would crash the process later into load errors, so that `auto` falls back to `net`.
#include "host_checks.h"

#include <dlfcn.h>

#if defined(__linux__) && defined(__ARM_FEATURE_CRC32)
#include <sys/auxv.h>
#endif

namespace skein::binding {
namespace {

// Pins the library in memory. Node unloads an addon with the worker that loaded it, but the atexit handler
// and a control thread blocked in DNS outlive that worker. Only ELF has a linker flag for this.
bool KeepLibraryLoaded() {
  Dl_info self{};
  return dladdr(reinterpret_cast<void*>(&KeepLibraryLoaded), &self) != 0 &&
         dlopen(self.dli_fname, RTLD_NOW | RTLD_NOLOAD | RTLD_NODELETE) != nullptr;
}

const char* FaultOfHost() {
#if defined(__linux__) && defined(__ARM_FEATURE_CRC32)
  if ((getauxval(AT_HWCAP) & HWCAP_CRC32) == 0) return "the binary requires a CPU with CRC32 instructions";
#endif
  return KeepLibraryLoaded() ? nullptr : "the binary cannot be pinned in memory, which its threads require";
}

}  // namespace

bool CheckHost(Napi::Env env) {
  const char* const fault = FaultOfHost();
  if (fault != nullptr) Napi::Error::New(env, fault).ThrowAsJavaScriptException();
  return fault == nullptr;
}

}  // namespace skein::binding
