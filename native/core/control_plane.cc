// The control plane's commands, lookups and bookkeeping. Every input starts with FreeRetired(), which frees
// the connections and targets that the previous input retired.
#include "control_plane.h"

#include <algorithm>
#include <utility>

#include "limits.h"

namespace skein::core {

std::string FormatEndpoint(const Endpoint& endpoint) {
  const bool literal_v6 = endpoint.host.find(':') != std::string::npos;
  const std::string host = literal_v6 ? "[" + endpoint.host + "]" : endpoint.host;
  return host + ":" + std::to_string(endpoint.port);
}

ControlPlane::ControlPlane(ControlPlaneOptions options, Effects* effects, Counters* counters,
                           Authenticator* auth)
    : options_(std::move(options)),
      effects_(effects),
      counters_(counters),
      auth_(auth),
      random_(options_.random_seed) {}

void ControlPlane::Connect(const Endpoint& address, Uid uid, uint64_t now_us) {
  FreeRetired();
  if (closing_ || quarantined_.contains(uid)) return;
  Target* target = EnsureTarget(address);
  if (target == nullptr) return;
  // Repeating an identical request must not skip the backoff.
  const bool changed = !target->connect || target->connect_uid != uid;
  target->connect = true;
  target->connect_uid = uid;
  if (uid == 0) target->linked_uid = 0;
  Unblock(*target, uid);
  // Cancel any `disconnect` that is still pending because of a watch.
  const auto linked = linked_at_.find(address);
  for (const Uid wanted : {uid, target->answered_by, linked == linked_at_.end() ? 0 : linked->second}) {
    if (Pair* pair = FindPair(wanted)) pair->unwanted = false;
  }
  Reschedule(*target, changed ? DialTime::kNow : DialTime::kUnlessPlanned, now_us);
}

void ControlPlane::Disconnect(const Endpoint& address, uint64_t now_us) {
  FreeRetired();
  if (closing_) return;
  std::vector<Uid> linked;
  const auto advertised = linked_at_.find(address);
  // Close the links to both the peer that advertises the address and the one last reached through it.
  if (advertised != linked_at_.end()) linked.push_back(advertised->second);
  if (Target* target = FindTarget(address)) {
    // A standalone link belongs to the address at which it was dialled last.
    if (!options_.is_standalone) linked.push_back(target->answered_by);
    target->connect = false;
    target->connect_uid = 0;
    AbandonDial(*target, true, now_us);
    Reschedule(*target, DialTime::kBackoff, now_us);
  }
  for (const Uid uid : linked) {
    Pair* pair = FindPair(uid);
    if (pair == nullptr || pair->link == 0) continue;
    pair->unwanted = true;
    CloseIfUnwanted(*pair, now_us);
  }
}

void ControlPlane::Send(Uid uid, Bytes bytes, uint64_t /*now_us*/) {
  FreeRetired();
  const Pair* pair = FindPair(uid);
  Connection* link = pair == nullptr ? nullptr : LinkOf(*pair);
  // The link went down after `send` returned. The caller learns of the loss from linkDown.
  if (link == nullptr || closing_) {
    counters_->Add(Counter::kMessagesLost);
    return;
  }
  const FrameHead head = EncodeHead(FrameKind::kMessage, 0, ++link->message_sequence, bytes);
  counters_->Add(Counter::kMessagesOut);
  WriteFrame(*link, head, bytes);
}

void ControlPlane::Watch(Uid uid, const Endpoint& address, uint64_t now_us) {
  FreeRetired();
  if (closing_ || uid == 0 || uid == options_.uid || quarantined_.contains(uid)) return;
  Target* target = EnsureTarget(address);
  if (target == nullptr) return;
  Pair& pair = EnsurePair(uid);
  // The peer's address changed, so remove the watch from its previous target.
  if (pair.watched && pair.watch_target_id != target->id) {
    if (Target* former = FindTarget(pair.watch_target_id)) {
      std::erase(former->watches, uid);
      Reschedule(*former, DialTime::kBackoff, now_us);
    }
  }
  pair.watch_target_id = target->id;
  pair.unwanted = false;
  if (std::ranges::find(target->watches, uid) == target->watches.end()) target->watches.push_back(uid);
  Unblock(*target, uid);
  // A new watch skips the backoff: dials may have failed only because the peer had not started.
  const DialTime time = pair.watched ? DialTime::kUnlessPlanned : DialTime::kNow;
  if (!pair.watched) {
    pair.watched = true;
    // Give an unlinked peer a grace period to start before its detector runs.
    if (pair.link == 0) {
      pair.peer.uid = uid;
      pair.peer.address = address;
      const uint64_t grace_us = uint64_t{options_.heartbeat.acceptable_pause_ms} * 1000;
      deadlines_.Set({DeadlineKind::kWatchStart, uid}, now_us + grace_us);
    } else {
      AskForBeats(pair);
      StartDetector(pair, now_us);
    }
  }
  Reschedule(*target, time, now_us);
}

void ControlPlane::Unwatch(Uid uid, uint64_t now_us) {
  FreeRetired();
  Pair* pair = FindPair(uid);
  if (closing_ || pair == nullptr || !pair->watched) return;
  StopWatching(*pair, now_us);
}

void ControlPlane::Probe(Uid uid, const Endpoint& address, uint64_t now_us) {
  FreeRetired();
  if (closing_) return;
  Target* target = EnsureTarget(address);
  // A blocked address is probed only for an incarnation other than the one that refused.
  if (target != nullptr) Unblock(*target, uid);
  if (target == nullptr || target->blocked) {
    EmitProbed(uid, ProbeOutcome::kUnknown);
    return;
  }
  const auto asked = std::ranges::find(target->probes, uid, &PendingProbe::uid);
  if (asked == target->probes.end()) target->probes.push_back({.uid = uid});
  Reschedule(*target, DialTime::kNow, now_us);
}

void ControlPlane::Quarantine(Uid uid, QuarantineReason reason, uint64_t now_us) {
  FreeRetired();
  if (closing_ || uid == 0 || uid == options_.uid) return;
  // Keep the first reason, which the peer may already have received.
  if (quarantined_.try_emplace(uid, reason).second) quarantine_order_.push_back(uid);
  if (quarantine_order_.size() > limits::kQuarantinedMax) {
    quarantined_.erase(quarantine_order_.front());
    quarantine_order_.pop_front();
    counters_->Add(Counter::kQuarantinedForgotten);
  }
  if (Pair* pair = FindPair(uid)) {
    // Prevent StopWatching from closing the link: it is closed below, with the quarantine reason.
    pair->unwanted = false;
    if (pair->watched) StopWatching(*pair, now_us);
  }
  for (auto& [id, target] : targets_) {
    if (target->connect && target->connect_uid == uid) {
      target->connect = false;
      target->connect_uid = 0;
    }
    if (std::erase_if(target->probes, [uid](const PendingProbe& probe) { return probe.uid == uid; }) > 0) {
      EmitProbed(uid, ProbeOutcome::kUnknown);
    }
    AbandonDial(*target, true, now_us);
    Reschedule(*target, DialTime::kBackoff, now_us);
  }
  EndLaneHandshakes(uid, now_us);
  const QuarantineBody body{uid, quarantined_[uid], {}};
  for (auto& [id, connection] : connections_) {
    if (connection->peer.uid != uid) continue;
    // Stop delivering from a superseded socket that is still draining.
    if (connection->phase == Phase::kClosing && connection->draining == Draining::kDeliver) {
      connection->draining = Draining::kDrop;
    }
    // Notify only after the peer's hello. Later hellos get a refusal.
    if (connection->phase != Phase::kComplete && connection->phase != Phase::kAwaitReady) continue;
    WriteStruct(*connection, FrameKind::kQuarantined, 0, 0, body);
    LoseLink(*connection, LinkDownReason::kQuarantined, DialTime::kBackoff, now_us);
    CloseConnection(*connection, Draining::kDrop, now_us);
  }
}

void ControlPlane::Close(uint64_t now_us) {
  FreeRetired();
  if (closing_) return;
  closing_ = true;
  // Copy the ids, because closing modifies the map.
  std::vector<ConnectionId> ids;
  for (const auto& [id, connection] : connections_) ids.push_back(id);
  for (const ConnectionId id : ids) {
    Connection& connection = *FindConnection(id);
    switch (connection.phase) {
      case Phase::kConnecting:
        DestroyConnection(connection);
        break;
      // Send a refusal, so that the dialler can tell a shutdown from a network fault.
      case Phase::kAwaitHello:
        Refuse(connection, RefusalReason::kShuttingDown, now_us);
        break;
      case Phase::kComplete:
        SendGoodbye(connection, GoodbyeReason::kShutdown);
        [[fallthrough]];
      case Phase::kHelloSent:
      case Phase::kAwaitReady:
      case Phase::kClosing:
        CloseConnection(connection, Draining::kDrop, now_us);
    }
  }
  // Leave only the drain timeouts.
  for (const auto& [id, target] : targets_) deadlines_.Clear({DeadlineKind::kDial, id});
  for (const auto& [uid, pair] : pairs_) {
    deadlines_.Clear({DeadlineKind::kSilence, uid});
    deadlines_.Clear({DeadlineKind::kWatchStart, uid});
  }
}

std::vector<PeerStatus> ControlPlane::Peers(uint64_t now_us) const {
  std::vector<PeerStatus> peers;
  for (const auto& [uid, owned] : pairs_) {
    const Pair& pair = *owned;
    if (pair.link == 0 && !pair.watched) continue;
    PeerStatus status{.uid = uid, .address = pair.peer.address, .link = pair.link, .watched = pair.watched};
    // Prefer the watched address to the advertised one.
    const auto target = targets_.find(pair.watch_target_id);
    if (target != targets_.end()) status.address = target->second->address;
    if (pair.detector.has_value()) {
      const double detector_ms = DetectorMs(now_us);
      status.phi = pair.detector->Phi(detector_ms, HealthMultiplier(pair, now_us));
      status.silent_ms = pair.detector->SilentMs(detector_ms);
      status.suspect_after_ms = pair.detector->SuspectAfterMs(HealthMultiplier(pair, now_us));
      status.lateness_mean_ms = pair.detector->MeanMs() - options_.heartbeat.interval_ms;
      status.lateness_deviation_ms = pair.detector->DeviationMs();
      status.observed_ms = detector_ms - pair.tally.since_ms;
      status.tally = pair.tally;
    }
    status.loop_age_ms = pair.loop_age_ms;
    status.rtt_ms = pair.rtt_ms;
    peers.push_back(std::move(status));
  }
  return peers;
}

Connection* ControlPlane::FindConnection(ConnectionId id) {
  const auto* entry = connections_.Find(id);
  return entry == nullptr ? nullptr : entry->get();
}

Connection* ControlPlane::LinkOf(const Pair& pair) {
  return pair.link == 0 ? nullptr : FindConnection(pair.link);
}

Pair* ControlPlane::FindPair(Uid uid) {
  const auto* entry = pairs_.Find(uid);
  return entry == nullptr ? nullptr : entry->get();
}

Pair& ControlPlane::EnsurePair(Uid uid) {
  // Eviction only restarts the dial numbers. A `superseded` refusal then supplies the right one.
  if (pairs_.size() >= pairs_after_eviction_ + limits::kPairsMax && FindPair(uid) == nullptr) ForgetIdlePairs();
  std::unique_ptr<Pair>& pair = pairs_[uid];
  if (pair == nullptr) {
    pair = std::make_unique<Pair>();
    pair->linked_before_eviction = std::erase(once_linked_, uid) > 0;
  }
  pair->uid = uid;
  pair->last_use = ++use_counter_;
  return *pair;
}

void ControlPlane::ForgetIdlePairs() {
  std::vector<std::pair<uint64_t, Uid>> idle;
  for (const auto& [uid, pair] : pairs_) {
    if (pair->link == 0 && !pair->watched) idle.emplace_back(pair->last_use, uid);
  }
  std::ranges::sort(idle);
  idle.resize(idle.size() - std::min<size_t>(idle.size(), limits::kPairsMax));
  for (const auto& [last_use, uid] : idle) {
    if (FindPair(uid)->WasLinked()) once_linked_.push_back(uid);
    forgotten_answer_us_ = std::max(forgotten_answer_us_, FindPair(uid)->answered_us);
    pairs_.Take(uid);
  }
  if (once_linked_.size() > limits::kOnceLinkedMax) {
    once_linked_.erase(once_linked_.begin(), once_linked_.end() - limits::kOnceLinkedMax);
  }
  pairs_after_eviction_ = pairs_.size();
}

Target* ControlPlane::FindTarget(uint64_t id) {
  const auto entry = targets_.find(id);
  return entry == targets_.end() ? nullptr : entry->second.get();
}

Target* ControlPlane::FindTarget(const Endpoint& address) {
  const auto entry = target_ids_.find(address);
  return entry == target_ids_.end() ? nullptr : FindTarget(entry->second);
}

Target* ControlPlane::EnsureTarget(const Endpoint& address) {
  if (Target* known = FindTarget(address)) return known;
  // Gossip can supply invalid addresses. Count them, because commands never throw.
  const bool dialable = !address.host.empty() && address.host.size() <= limits::kHostBytesMax;
  if (!dialable || targets_.size() >= limits::kWantedPeersMax) {
    counters_->Add(Counter::kWantedRefused);
    return nullptr;
  }
  auto target = std::make_unique<Target>(uint64_t{options_.dial.backoff_min_ms} * 1000);
  target->id = next_target_id_++;
  target->address = address;
  Target* created = target.get();
  target_ids_[address] = created->id;
  targets_[created->id] = std::move(target);
  return created;
}

std::vector<uint64_t> ControlPlane::TargetsOf(const Pair& pair) const {
  // A linear scan suffices: targets are bounded, and this runs only when a link changes.
  std::vector<uint64_t> ids;
  for (const auto& [id, target] : targets_) {
    const bool is_its_address = !pair.address_is_claim && target->address == pair.peer.address;
    const bool here = target->answered_by == pair.uid || is_its_address || id == pair.watch_target_id ||
                      target->connect_uid == pair.uid;
    if (here) ids.push_back(id);
  }
  return ids;
}

void ControlPlane::FreeRetired() {
  destroyed_.clear();
  // Recheck each target, because it may have been requested again since it became idle.
  for (const uint64_t id : std::exchange(idle_targets_, {})) {
    const Target* target = FindTarget(id);
    if (target == nullptr || target->Wanted() || !target->probes.empty() || target->dial != 0) continue;
    target_ids_.erase(target->address);
    targets_.erase(id);
  }
}

// Suppresses events after Close.
bool ControlPlane::Emit(const Event& event) { return closing_ || effects_->Emit(event); }

}  // namespace skein::core
