// Each failure here is an error of loading, after which `auto` takes `net`; later it would end the process.
#include "host_checks.h"

#include <dlfcn.h>

#if defined(__linux__) && defined(__ARM_FEATURE_CRC32)
#include <sys/auxv.h>
#endif

namespace skein::binding {
namespace {

// Node unloads an addon with the worker that loaded it. A control thread that waits for a name server outlives that
// worker, and so does the handler for the exit of the process. Only ELF has a flag of the linker against that.
bool KeepLibraryLoaded() {
  Dl_info self{};
  return dladdr(reinterpret_cast<void*>(&KeepLibraryLoaded), &self) != 0 &&
         dlopen(self.dli_fname, RTLD_NOW | RTLD_NOLOAD | RTLD_NODELETE) != nullptr;
}

const char* FaultOfHost() {
#if defined(__linux__) && defined(__ARM_FEATURE_CRC32)
  if ((getauxval(AT_HWCAP) & HWCAP_CRC32) == 0) return "it was built for a CPU with CRC instructions";
#endif
  return KeepLibraryLoaded() ? nullptr : "the system would unload it under its own thread";
}

}  // namespace

bool CheckHost(Napi::Env env) {
  const char* const fault = FaultOfHost();
  if (fault != nullptr) Napi::Error::New(env, fault).ThrowAsJavaScriptException();
  return fault == nullptr;
}

}  // namespace skein::binding
