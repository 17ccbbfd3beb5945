// Runs JavaScript's commands and applies the control plane's effects for one transport.
#include "node_host.h"

#include <algorithm>
#include <utility>

#include "../core/limits.h"
#include "unslewed_clock.h"

namespace skein::io {

NodeHost::NodeHost(NodeOptions options, ControlThread* thread, JsLoop* js_loop, uint8_t* ring,
                   uint32_t ring_bytes)
    : options_(std::move(options)), thread_(thread), js_loop_(js_loop), ring_(ring, ring_bytes) {
  tls_ = std::move(options_.tls);
  has_tls_ = tls_ != nullptr;
}

NodeHost::~NodeHost() = default;

// ------------------------------------------------------------------ JavaScript thread

void NodeHost::Enqueue(Command command) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    commands_.push_back(std::move(command));
  }
  NoteCommands();
  WakeForCommands();
}

// Registers this host with the control thread, once per batch of commands.
void NodeHost::NoteCommands() {
  if (has_commands_.exchange(true, std::memory_order_acq_rel)) return;
  thread_->NoteCommands(this);
  owes_wake_ = true;
}

// Separate from queuing, because on a busy machine the woken thread preempts the caller.
void NodeHost::WakeForCommands() {
  if (std::exchange(owes_wake_, false)) thread_->Wake();
}

void NodeHost::Start() {
  // Attached before the first command, so that a wake-up finds it.
  thread_->Call([this] { thread_->Attach(shared_from_this()); });
  Enqueue({.kind = CommandKind::kStart});
}

void NodeHost::Connect(const core::Endpoint& address, core::Uid uid) {
  Enqueue({.kind = CommandKind::kConnect, .uid = uid, .address = address});
}

void NodeHost::Disconnect(const core::Endpoint& address) {
  Enqueue({.kind = CommandKind::kDisconnect, .address = address});
}

SendResult NodeHost::Send(core::Uid uid, core::Bytes bytes, bool has_more) {
  const SendResult result = QueueSend(uid, bytes);
  if (!has_more) WakeForCommands();
  return result;
}

SendResult NodeHost::QueueSend(core::Uid uid, core::Bytes bytes) {
  // Check the link and its limit and queue the message under one lock, so that the result is accurate.
  const uint64_t size = core::kOverheadBytes + bytes.size();
  // Copied before the lock is taken: the control thread takes it at every link event.
  std::vector<uint8_t> copy(bytes.begin(), bytes.end());
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto entry = backlogs_.find(uid);
    if (entry == backlogs_.end()) {
      counters_.Add(core::Counter::kSendNoLink);
      return SendResult::kNoLink;
    }
    const std::shared_ptr<SendBacklog>& backlog = entry->second;
    if (backlog->queued_bytes.load(std::memory_order_relaxed) + size > core::limits::kControlOutboxBytesMax) {
      counters_.Add(core::Counter::kSendOutboxFull);
      return SendResult::kOutboxFull;
    }
    backlog->queued_bytes.fetch_add(size, std::memory_order_relaxed);
    commands_.push_back(
        {.kind = CommandKind::kSend, .uid = uid, .bytes = std::move(copy), .backlog = backlog});
  }
  NoteCommands();
  return SendResult::kSent;
}

void NodeHost::Watch(core::Uid uid, const core::Endpoint& address) {
  Enqueue({.kind = CommandKind::kWatch, .uid = uid, .address = address});
}

void NodeHost::Unwatch(core::Uid uid) { Enqueue({.kind = CommandKind::kUnwatch, .uid = uid}); }

void NodeHost::Probe(core::Uid uid, const core::Endpoint& address) {
  Enqueue({.kind = CommandKind::kProbe, .uid = uid, .address = address});
}

void NodeHost::Quarantine(core::Uid uid, core::QuarantineReason reason) {
  {
    // Reject sends immediately, without waiting for the control thread.
    const std::lock_guard<std::mutex> lock(mutex_);
    backlogs_.erase(uid);
  }
  Enqueue({.kind = CommandKind::kQuarantine, .uid = uid, .reason = reason});
}

void NodeHost::OpenLane(core::Uid uid, core::Lane lane, uint32_t dial, const core::Endpoint& address) {
  Enqueue({.kind = CommandKind::kOpenLane, .uid = uid, .address = address, .lane = lane, .dial = dial});
}

void NodeHost::Sample(const core::Endpoint& address, uint32_t dial, const std::string& name) {
  Enqueue({.kind = CommandKind::kSample, .address = address, .dial = dial, .bytes = {name.begin(), name.end()}});
}

void NodeHost::NoteAwaited(const core::Endpoint& address) {
  Enqueue({.kind = CommandKind::kNoteAwaited, .address = address});
}

void NodeHost::SetHeartbeat(const core::HeartbeatOptions& heartbeat) {
  Enqueue({.kind = CommandKind::kSetHeartbeat, .heartbeat = heartbeat});
}

void NodeHost::RecordBeats(bool on) { Enqueue({.kind = CommandKind::kRecordBeats, .on = on}); }

void NodeHost::PlanPings(core::PingPlan plan) { Enqueue({.kind = CommandKind::kPlanPings, .pings = std::move(plan)}); }

void NodeHost::SetServerName(const core::Endpoint& address, std::string name) {
  Enqueue({.kind = CommandKind::kSetServerName, .address = address, .bytes = {name.begin(), name.end()}});
}

void NodeHost::SetTls(std::shared_ptr<const TlsContext> tls) {
  const std::lock_guard<std::mutex> lock(mutex_);
  // The former one is freed outside of the lock, unless a connection still has it.
  tls_.swap(tls);
}

void NodeHost::WithdrawTrust() {
  thread_->Call([this] {
    const uint64_t now_us = Begin();
    std::vector<core::ConnectionId> ids;
    for (const auto& [id, socket] : sockets_) {
      socket->Distrust();
      ids.push_back(id);
    }
    for (const core::ConnectionId id : ids) EndIfLinked(id, now_us);
    const std::lock_guard<std::mutex> lock(mutex_);
    hand_overs_.clear();
  });
}

HandedOver NodeHost::TakeHandOver(core::ConnectionId id) {
  const std::lock_guard<std::mutex> lock(mutex_);
  auto entry = hand_overs_.extract(id);
  return entry.empty() ? HandedOver() : std::move(entry.mapped());
}

void NodeHost::Close() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    backlogs_.clear();
  }
  Enqueue({.kind = CommandKind::kClose});
}

void NodeHost::Abandon() {
  thread_->Call([this] {
    // Skip the goodbyes: the ring and the JavaScript loop are about to be destroyed.
    finished_ = true;
    CloseListener();
    sockets_.clear();
    resolver_.reset();
    pool_.reset();
    plane_.reset();
    thread_->Detach(this);
  });
  const std::lock_guard<std::mutex> lock(mutex_);
  hand_overs_.clear();
}

void NodeHost::WakeAgain() {
  if (!wake_pending_.exchange(true, std::memory_order_acq_rel)) js_loop_->WakeFor(this);
}

std::vector<HostPeer> NodeHost::Peers() {
  std::vector<HostPeer> peers;
  thread_->Call([this, &peers] {
    // Run queued commands first, so that the result reflects them.
    const uint64_t now_us = thread_->Now();
    RunCommands(now_us);
    if (plane_ == nullptr) return;
    for (core::PeerStatus& status : plane_->Peers(now_us)) peers.push_back({std::move(status)});
  });
  const std::lock_guard<std::mutex> lock(mutex_);
  for (HostPeer& peer : peers) {
    const auto backlog = backlogs_.find(peer.status.uid);
    if (backlog != backlogs_.end()) peer.outbox_bytes = backlog->second->queued_bytes.load();
  }
  return peers;
}

std::vector<core::EchoAges> NodeHost::Echoes(const std::vector<core::Uid>& uids) {
  std::vector<core::EchoAges> ages;
  thread_->Call([&] {
    if (plane_ != nullptr) ages = plane_->Echoes(uids, thread_->Now());
  });
  return ages;
}

// ------------------------------------------------------------------ control thread

void NodeHost::Touch() {
  if (!std::exchange(touched_, true)) thread_->Touch(this);
}

uint64_t NodeHost::Begin() {
  Touch();
  return thread_->Now();
}

void NodeHost::RunCommands(uint64_t now_us) {
  Touch();
  std::vector<Command> commands;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // Run outside of the lock, so that `send` never waits for the control plane.
    commands.swap(commands_);
    // Clear the flag under the lock, so that the next command triggers a new wake-up.
    has_commands_.store(false, std::memory_order_release);
  }
  for (Command& command : commands) {
    // No control plane exists until the listen address is resolved, so defer all commands except kClose.
    if (resolve_ != nullptr && command.kind != CommandKind::kClose) {
      early_.push_back(std::move(command));
    } else {
      Run(command, now_us);
    }
  }
}

void NodeHost::RunEarlyCommands(uint64_t now_us) {
  for (const Command& command : std::exchange(early_, {})) Run(command, now_us);
}

void NodeHost::Run(const Command& command, uint64_t now_us) {
  if (command.kind == CommandKind::kStart) {
    if (has_tls_) pool_ = HandshakePool::Of(thread_->Loop());
    return has_tls_ && pool_ == nullptr ? StartFailed(UV_EAGAIN, "start a thread for TLS on") : Listen();
  }
  if (command.kind == CommandKind::kClose) {
    closing_ = true;
    CloseListener();
    if (plane_ != nullptr) plane_->Close(now_us);
    return;
  }
  if (plane_ != nullptr) RunOnPlane(command, now_us);
  // From here on the socket's own queue counts it.
  if (command.backlog != nullptr) {
    command.backlog->queued_bytes.fetch_sub(core::kOverheadBytes + command.bytes.size(), std::memory_order_relaxed);
  }
}

void NodeHost::RunOnPlane(const Command& command, uint64_t now_us) {
  switch (command.kind) {
    case CommandKind::kConnect:
      plane_->Connect(command.address, command.uid, now_us);
      break;
    case CommandKind::kDisconnect:
      plane_->Disconnect(command.address, now_us);
      break;
    case CommandKind::kSend:
      plane_->Send(command.uid, command.bytes, now_us);
      break;
    case CommandKind::kWatch:
      plane_->Watch(command.uid, command.address, now_us);
      break;
    case CommandKind::kSetHeartbeat:
      plane_->SetHeartbeat(command.heartbeat, now_us);
      break;
    case CommandKind::kRecordBeats:
      plane_->RecordBeats(command.on);
      break;
    case CommandKind::kPlanPings:
      plane_->PlanPings(command.pings, now_us);
      break;
    case CommandKind::kUnwatch:
      plane_->Unwatch(command.uid, now_us);
      break;
    case CommandKind::kProbe:
      plane_->Probe(command.uid, command.address, now_us);
      break;
    case CommandKind::kQuarantine:
      plane_->Quarantine(command.uid, command.reason, now_us);
      break;
    case CommandKind::kOpenLane:
      plane_->OpenLane(command.uid, command.lane, command.dial, now_us, command.address);
      break;
    case CommandKind::kSample:
      sample_name_.assign(command.bytes.begin(), command.bytes.end());
      plane_->OpenLane(0, core::Lane::kOrdinary, command.dial, now_us, command.address);
      sample_name_.clear();
      break;
    case CommandKind::kNoteAwaited:
      plane_->NoteAwaited(command.address, now_us);
      break;
    case CommandKind::kSetServerName: {
      const std::pair key{command.address.host, command.address.port};
      server_names_[key].assign(command.bytes.begin(), command.bytes.end());
      if (command.bytes.empty()) server_names_.erase(key);
      break;
    }
    case CommandKind::kStart:
    case CommandKind::kClose:
      break;
  }
}

void NodeHost::OnLocalPause(const core::LocalPause& local_pause, uint64_t now_us) {
  if (plane_ != nullptr) plane_->OnLocalPause(local_pause, now_us);
}

void NodeHost::OnDeadline(uint64_t now_us) {
  Touch();
  if (plane_ != nullptr) plane_->OnDeadline(now_us);
}

void NodeHost::Flush(uint64_t now_us) {
  touched_ = false;
  // Reported here and not from within Dial, which the control plane has called.
  for (const auto& [id, reason] : std::exchange(failed_connects_, {})) {
    plane_->OnConnectFailed(id, reason, now_us);
  }
  for (const core::ConnectionId id : std::exchange(dirty_, {})) {
    if (Socket* socket = FindSocket(id)) socket->Flush();
  }
  ResumeAcceptingIfDue(now_us);
  MaybeFinish();
  if (!std::exchange(wake_wanted_, false)) return;
  // Coalesce wake-ups until JavaScript has handled the pending one.
  if (wake_pending_.exchange(true, std::memory_order_acq_rel)) return;
  counters_.Add(core::Counter::kWakeups);
  js_loop_->WakeFor(this);
}

uint64_t NodeHost::NextDeadline() const {
  return std::min(plane_ == nullptr ? core::kNever : plane_->NextDeadline(), AcceptingAgainUs());
}

void NodeHost::MaybeFinish() {
  // Emit kClosed only after all sockets have closed, so that the address can be reused.
  if (!closing_ || finished_) return;
  if (plane_ != nullptr && !(plane_->Drained() && sockets_.empty())) return;
  finished_ = true;
  resolver_.reset();
  plane_.reset();
  Emit({.type = core::EventType::kClosed});
}

void NodeHost::EndIfLinked(core::ConnectionId id, uint64_t now_us) {
  if (plane_->DeliversMessages(id)) plane_->OnEnd(id, core::EndKind::kError, now_us);
}

std::unique_ptr<Socket> NodeHost::NewSocket(core::ConnectionId id, std::optional<std::string> dialled) {
  auto socket = std::make_unique<Socket>(thread_->Loop(), this, id);
  if (!has_tls_) return socket;
  const std::lock_guard<std::mutex> lock(mutex_);
  auto session = std::make_unique<TlsSession>(tls_, std::move(dialled));
  socket->Secure(std::make_unique<TlsChannel>(std::move(session), pool_.get()));
  return socket;
}

Socket* NodeHost::FindSocket(core::ConnectionId id) const {
  const auto* entry = sockets_.Find(id);
  return entry == nullptr ? nullptr : entry->get();
}

// ------------------------------------------------------------------ effects

void NodeHost::Dial(core::ConnectionId id, const core::Endpoint& to) { DialLane(id, to, 0, true); }

void NodeHost::DialLane(core::ConnectionId id, const core::Endpoint& to, core::ConnectionId link, bool looks_up) {
  if (resolver_ == nullptr) resolver_ = std::make_unique<Resolver>(thread_->Loop());
  Route route{.resolver = resolver_.get()};
  if (const Socket* linked = FindSocket(link)) {
    route.link = linked->RemoteAddress();
    route.skips_lookup = !looks_up && linked->DialledTo() == to;
  }
  auto socket = NewSocket(id, sample_name_.empty() ? ServerNameOf(to) : sample_name_);
  Socket* dialling = socket.get();
  sockets_[id] = std::move(socket);
  dialling->Connect(to, route);
}

std::optional<core::DialProgress> NodeHost::ProgressOf(core::ConnectionId id) const {
  const Socket* socket = FindSocket(id);
  return socket == nullptr ? std::nullopt : std::optional(socket->Progress());
}

std::string_view NodeHost::LookupFailureOf(const std::string& host) const {
  return resolver_ == nullptr ? std::string_view() : resolver_->FailureOf(host);
}

uint64_t NodeHost::Write(core::ConnectionId id, core::Bytes head, core::Bytes body) {
  Socket* socket = FindSocket(id);
  return socket == nullptr ? 0 : socket->Write(head, body);
}

uint64_t NodeHost::WrittenBytes(core::ConnectionId id) const {
  const Socket* socket = FindSocket(id);
  return socket == nullptr ? 0 : socket->WrittenBytes();
}

void NodeHost::Shutdown(core::ConnectionId id) {
  if (Socket* socket = FindSocket(id)) socket->Shutdown();
}

void NodeHost::Reset(core::ConnectionId id) {
  if (Socket* socket = FindSocket(id)) socket->ResetOnClose();
}

void NodeHost::Destroy(core::ConnectionId id) { sockets_.Take(id); }

void NodeHost::HandOver(core::ConnectionId id, const core::LaneHandOver& lane, core::Bytes unread) {
  HandedOver handed;
  if (Socket* socket = FindSocket(id); socket != nullptr && !socket->IsDistrusted()) {
    handed.socket = socket->HandOver();
    handed.tls = socket->TakeSession();
  }
  handed.unread.Assign(unread);
  // This loop's handle goes first, so that the socket is in one poll set at a time.
  sockets_.Take(id);
  core::Event event{.type = core::EventType::kLaneOpened, .attempts = lane.dial};
  event.lane = lane.lane;
  if (handed.socket.IsOpen() && KeepHandOver(id, std::move(handed))) {
    event.connection = id;
    event.dialler = lane.dialler;
    event.on = lane.peer.host_tag != 0 && lane.peer.host_tag == options_.plane.host_tag;
    event.peer = &lane.peer;
  } else {
    // Only the dialler gets an event. A remote dialler sees the socket close.
    const bool dialled = lane.dialler == options_.plane.uid;
    counters_.Add(dialled ? core::Counter::kLaneDialsFailed : core::Counter::kAcceptsFailed);
    if (!dialled) return;
    event.type = core::EventType::kLaneFailed;
    event.reason = static_cast<uint8_t>(core::LaneFailedReason::kHandshake);
    event.uid = lane.peer.uid;
  }
  Emit(event);
}

// Stores a socket until JavaScript adopts it. Returns false at kHandOversMax.
bool NodeHost::KeepHandOver(core::ConnectionId id, HandedOver handed) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (hand_overs_.size() >= core::limits::kHandOversMax) return false;
  hand_overs_.emplace(id, std::move(handed));
  return true;
}

bool NodeHost::CertMatches(core::ConnectionId id, const std::string& host) const {
  Socket* socket = FindSocket(id);
  if (socket == nullptr) return false;
  const core::Endpoint& dialled = socket->DialledTo();
  return socket->CertMatches(host == dialled.host ? ServerNameOf(dialled) : host);
}

std::string NodeHost::CertifiedInsteadOf(core::ConnectionId id, const std::string& host) const {
  const Socket* socket = FindSocket(id);
  return socket == nullptr ? std::string() : socket->CertifiedInsteadOf(host);
}

const std::string& NodeHost::ServerNameOf(const core::Endpoint& address) const {
  const auto named = server_names_.find({address.host, address.port});
  return named == server_names_.end() ? address.host : named->second;
}

std::optional<uint64_t> NodeHost::TlsIdleUs(core::ConnectionId id) const {
  const Socket* socket = FindSocket(id);
  return socket == nullptr ? std::nullopt : socket->TlsIdleUs();
}

bool NodeHost::Emit(const core::Event& event) {
  // Allow sends before publishing the event, so that a linkUp handler can send.
  if (event.type == core::EventType::kLinkUp) {
    AllowSends(event);
    NoteLinkAddress(event);
  }
  if (event.type == core::EventType::kLinkDown) {
    const std::lock_guard<std::mutex> lock(mutex_);
    backlogs_.erase(event.uid);
  }
  Touch();
  wake_wanted_ = true;
  if (event.type == core::EventType::kBadInput ? ring_.Put(WithFault(event)) : ring_.Put(event)) return true;
  if (event.type != core::EventType::kMessage) counters_.Add(core::Counter::kEventsDropped);
  return false;
}

core::Event NodeHost::WithFault(core::Event bad_input) const {
  const Socket* socket = FindSocket(bad_input.connection);
  if (socket != nullptr && bad_input.reason == static_cast<uint8_t>(core::BadInputReason::kUnauthenticated)) {
    bad_input.attempts = static_cast<uint32_t>(socket->Fault());
  }
  bad_input.session = socket != nullptr && socket->IsHttp() ? 1 : 0;
  return bad_input;
}

void NodeHost::NoteLinkAddress(const core::Event& link_up) {
  const Socket* socket = FindSocket(link_up.connection);
  if (resolver_ == nullptr || socket == nullptr || !socket->DialledTo().host.empty()) return;
  const std::optional<SocketAddress> from = socket->RemoteAddress();
  if (from.has_value()) resolver_->NoteSeenAt(link_up.peer->address.host, *from);
}

void NodeHost::AllowSends(const core::Event& link_up) {
  const std::lock_guard<std::mutex> lock(mutex_);
  // A replacement socket shares the counter, so that the old socket's unwritten bytes still count.
  std::shared_ptr<SendBacklog>& backlog = backlogs_[link_up.uid];
  if (backlog == nullptr) backlog = std::make_shared<SendBacklog>();
  if (Socket* socket = FindSocket(link_up.connection)) socket->AttachBacklog(backlog);
}

uint32_t NodeHost::LoopAgeMs(uint64_t now_us) { return js_loop_->PingAndAge(thread_->AwakeUs(now_us)); }

// ------------------------------------------------------------------ sockets

void NodeHost::OnSocketConnected(Socket& socket) {
  const uint64_t now_us = Begin();
  plane_->OnConnected(socket.Id(), now_us);
}

void NodeHost::OnSocketData(Socket& socket, core::Bytes bytes) {
  const uint64_t now_us = Begin();
  // The control plane may delete the socket.
  const core::ConnectionId id = socket.Id();
  const bool is_distrusted = socket.IsDistrusted();
  plane_->OnData(id, bytes, now_us);
  if (is_distrusted) EndIfLinked(id, now_us);
}

void NodeHost::OnSocketEnd(Socket& socket, core::EndKind kind) {
  const uint64_t now_us = Begin();
  plane_->OnEnd(socket.Id(), kind, now_us);
}

void NodeHost::OnSocketRejected(Socket& socket, core::BadInputReason reason) {
  const uint64_t now_us = Begin();
  plane_->OnRejected(socket.Id(), reason, now_us);
}

core::DialPriority NodeHost::PriorityOf(const Socket& socket) {
  return plane_->PriorityOf(socket.Id(), UnslewedUs());
}

void NodeHost::OnSocketDirty(Socket& socket) {
  Touch();
  dirty_.push_back(socket.Id());
}

void NodeHost::OnSocketConnectFailed(Socket& socket, core::GatedReason reason) {
  Touch();
  failed_connects_.emplace_back(socket.Id(), reason);
}

}  // namespace skein::io
