// A running lookup cannot be cancelled and may outlive the Resolver, so it is detached from its name first.
#include "resolver.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "../core/limits.h"

namespace skein::io {

struct Resolver::Lookup {
  uv_getaddrinfo_t request{};
  Name* name = nullptr;
};

namespace {

uint64_t ResolverNowMs() { return uv_hrtime() / 1'000'000; }

// Removes duplicates and alternates IPv4 and IPv6, so that a broken family costs only one attempt.
std::vector<SocketAddress> InterleaveFamilies(const std::vector<SocketAddress>& addresses) {
  std::vector<SocketAddress> families[2];
  for (const SocketAddress& address : addresses) {
    std::vector<SocketAddress>& family = families[address.Family() == addresses.front().Family() ? 0 : 1];
    if (std::ranges::find(family, address) == family.end()) family.push_back(address);
  }
  std::vector<SocketAddress> ordered;
  for (size_t at = 0; at < addresses.size(); ++at) {
    for (const std::vector<SocketAddress>& family : families) {
      if (at < family.size() && ordered.size() < core::limits::kResolvedAddressesMax) ordered.push_back(family[at]);
    }
  }
  return ordered;
}

}  // namespace

Resolver::~Resolver() {
  for (auto& [host, name] : names_) {
    if (name.lookup == nullptr) continue;
    name.lookup->name = nullptr;
    uv_cancel(reinterpret_cast<uv_req_t*>(&name.lookup->request));
  }
}

std::optional<uint64_t> Resolver::Ask(const std::string& host, const void* waiter, std::function<void()> on_done) {
  if (names_.size() >= core::limits::kWantedPeersMax && !names_.contains(host)) {
    std::erase_if(names_, [](const auto& entry) { return entry.second.lookup == nullptr; });
  }
  Name& name = names_[host];
  if (name.lookup == nullptr) {
    auto lookup = std::make_unique<Lookup>();
    lookup->request.data = lookup.get();
    lookup->name = &name;
    addrinfo hints{};
    hints.ai_family = AF_UNSPEC;
    hints.ai_socktype = SOCK_STREAM;
    const auto on_resolved = [](uv_getaddrinfo_t* request, int status, addrinfo* found) {
      const std::unique_ptr<Lookup> ended(static_cast<Lookup*>(request->data));
      if (ended->name != nullptr) Finish(*ended->name, status, found);
      uv_freeaddrinfo(found);
    };
    if (uv_getaddrinfo(loop_, &lookup->request, on_resolved, host.c_str(), nullptr, &hints) != 0) return std::nullopt;
    name.lookup = lookup.release();
    name.asked_ms = ResolverNowMs();
  }
  name.waiters[waiter] = std::move(on_done);
  return ResolverNowMs() - name.asked_ms;
}

void Resolver::Finish(Name& name, int status, const addrinfo* found) {
  name.lookup = nullptr;
  if (status == 0) {
    name.addresses = InterleaveFamilies(AddressesOf(found, 0));
    name.answered_ms = ResolverNowMs();
    name.missing_ms.reset();
    name.failure = {};
  } else if (status == UV_EAI_NONAME || status == UV_EAI_NODATA) {
    // The code that `node:dns` reports.
    name.failure = "ENOTFOUND";
    if (!name.missing_ms.has_value()) name.missing_ms = ResolverNowMs();
  } else {
    name.failure = uv_err_name(status);
  }
  // A waiter only starts connects or records a failure, so it cannot end another waiter.
  for (const auto& [waiter, on_done] : std::exchange(name.waiters, {})) on_done();
}

void Resolver::Cancel(const std::string& host, const void* waiter) {
  if (const auto entry = names_.find(host); entry != names_.end()) entry->second.waiters.erase(waiter);
}

const Resolver::Name* Resolver::Find(const std::string& host) const {
  const auto entry = names_.find(host);
  return entry == names_.end() ? nullptr : &entry->second;
}

std::vector<SocketAddress> Resolver::LastGood(const core::Endpoint& to) const {
  std::vector<SocketAddress> addresses;
  const Name* name = Find(to.host);
  if (name == nullptr) return addresses;
  if (name->missing_ms.has_value() && ResolverNowMs() - *name->missing_ms >= core::limits::kMissingNameMs) {
    return addresses;
  }
  for (const SocketAddress& address : name->addresses) addresses.push_back(WithPort(address, to.port));
  return addresses;
}

bool Resolver::IsFresh(const std::string& host) const {
  const Name* name = Find(host);
  return name != nullptr && name->failure.empty() && name->answered_ms.has_value() &&
         ResolverNowMs() - *name->answered_ms < core::limits::kAnswerFreshMs;
}

std::string_view Resolver::FailureOf(const std::string& host) const {
  const Name* name = Find(host);
  if (name == nullptr) return {};
  if (name->lookup == nullptr || !name->failure.empty()) return name->failure;
  const bool overdue = ResolverNowMs() - name->asked_ms >= core::limits::kLookupWaitMs && !IsFresh(host);
  return overdue ? "ETIMEOUT" : "";
}

void Resolver::NoteSeenAt(const std::string& host, const SocketAddress& from) {
  const auto entry = names_.find(host);
  if (entry == names_.end()) return;
  std::vector<SocketAddress>& addresses = entry->second.addresses;
  if (std::ranges::find(addresses, WithPort(from, 0)) == addresses.end()) addresses.clear();
}

}  // namespace skein::io
