// The I/O layer of one transport. It gives the control plane sockets and time, and connects it to JavaScript.
// Methods are grouped by the thread that calls them. The two threads share a command queue, the per-peer
// counts of queued bytes, and the event ring.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "../core/control_plane.h"
#include "control_thread.h"
#include "event_ring.h"
#include "js_loop.h"
#include "lane_table.h"
#include "lookup_threads.h"
#include "openssl_auth.h"
#include "socket.h"

namespace skein::io {

struct NodeOptions {
  core::ControlPlaneOptions plane;  // `bind` is what to listen on; `advertised` is filled when it is bound
  std::optional<core::Endpoint> advertise;
  std::shared_ptr<const TlsContext> tls;  // null: no TLS
  bool dials_only = false;                // nothing is bound, and `plane.bind` is advertised
};

enum class SendResult : uint8_t { kSent, kNoLink, kOutboxFull };

struct HostPeer {
  core::PeerStatus status;
  uint64_t outbox_bytes = 0;
};

class NodeHost final : public core::Effects,
                       public SocketOwner,
                       public std::enable_shared_from_this<NodeHost> {
 public:
  // `ring` is `ring_bytes` long, a power of two, and outlives the call of Abandon or the kClosed event.
  NodeHost(NodeOptions options, ControlThread* thread, JsLoop* js_loop, uint8_t* ring, uint32_t ring_bytes);
  ~NodeHost() override;

  // --- JavaScript thread
  void Start();
  void Connect(const core::Endpoint& address, core::Uid uid);
  void Disconnect(const core::Endpoint& address);
  // With `has_more`, the message waits for the next command or tick instead of waking the control thread.
  SendResult Send(core::Uid uid, core::Bytes bytes, bool has_more);
  void Watch(core::Uid uid, const core::Endpoint& address);
  void Unwatch(core::Uid uid);
  void Probe(core::Uid uid, const core::Endpoint& address);
  void Quarantine(core::Uid uid, core::QuarantineReason reason);
  void OpenLane(core::Uid uid, core::Lane lane, uint32_t dial, const core::Endpoint& address = {});
  void NoteAwaited(const core::Endpoint& address);
  void SetHeartbeat(const core::HeartbeatOptions& heartbeat);
  void RecordBeats(bool on);
  void PlanPings(core::PingPlan plan);
  // Replaces the certificates for new connections. The transport must have started with TLS.
  void SetTls(std::shared_ptr<const TlsContext> tls);
  // Ends the connections that began before the last SetTls, except adopted lanes. See `setTls` in transport.ts.
  void WithdrawTrust();
  // The certificates of later dials to `address` must name `name` instead of its host. An empty name ends that.
  void SetServerName(const core::Endpoint& address, std::string name);
  // See `sample` in src/transport/transport.ts.
  void Sample(const core::Endpoint& address, uint32_t dial, const std::string& name);
  // Takes the socket of a kLaneOpened event. The result is not open if the transport has ended.
  HandedOver TakeHandOver(core::ConnectionId id);
  void Close();
  // Closes all sockets without goodbyes, and detaches from the control thread. No command may follow.
  void Abandon();
  std::vector<HostPeer> Peers();
  std::vector<core::EchoAges> Echoes(const std::vector<core::Uid>& uids);
  const core::Counters& Counters() const { return counters_; }
  EventRing& Ring() { return ring_; }
  // True once after each wake-up that was meant for this transport.
  bool TakeWake() { return wake_pending_.exchange(false, std::memory_order_acq_rel); }

  // Asks for another turn of the JavaScript loop: it left something in the ring.
  void WakeAgain();

  // --- control thread, called by ControlThread
  void RunCommands(uint64_t now_us);
  void OnLocalPause(const core::LocalPause& local_pause, uint64_t now_us);
  void OnDeadline(uint64_t now_us);
  // Runs before the loop sleeps: reports deferred connect failures, flushes sockets and wakes JavaScript.
  void Flush(uint64_t now_us);
  uint64_t NextDeadline() const;

  // --- core::Effects
  void Dial(core::ConnectionId id, const core::Endpoint& to) override;
  void DialLane(core::ConnectionId id, const core::Endpoint& to, core::ConnectionId link, bool looks_up) override;
  std::optional<core::DialProgress> ProgressOf(core::ConnectionId id) const override;
  std::string_view LookupFailureOf(const std::string& host) const override;
  uint64_t Write(core::ConnectionId id, core::Bytes head, core::Bytes body) override;
  uint64_t WrittenBytes(core::ConnectionId id) const override;
  void Shutdown(core::ConnectionId id) override;
  void Reset(core::ConnectionId id) override;
  void Destroy(core::ConnectionId id) override;
  void HandOver(core::ConnectionId id, const core::LaneHandOver& lane, core::Bytes unread) override;
  bool CertMatches(core::ConnectionId id, const std::string& host) const override;
  std::string CertifiedInsteadOf(core::ConnectionId id, const std::string& host) const override;
  std::optional<uint64_t> TlsIdleUs(core::ConnectionId id) const override;
  bool HandshakesAreBehind(uint64_t now_us) override { return pool_ != nullptr && pool_->IsBehind(now_us); }
  bool Emit(const core::Event& event) override;
  bool InboxFull() const override { return ring_.Full(); }
  uint32_t LoopAgeMs(uint64_t now_us) override;

  // --- SocketOwner
  void OnSocketConnected(Socket& socket) override;
  void OnSocketData(Socket& socket, core::Bytes bytes) override;
  void OnSocketEnd(Socket& socket, core::EndKind kind) override;
  void OnSocketRejected(Socket& socket, core::BadInputReason reason) override;
  void OnSocketDirty(Socket& socket) override;
  void OnSocketConnectFailed(Socket& socket, core::GatedReason reason) override;
  core::DialPriority PriorityOf(const Socket& socket) override;
  uv_buf_t ReceiveBuffer() override { return thread_->ReceiveBuffer(); }

 private:
  struct Listener;

  enum class CommandKind : uint8_t {
    kStart,
    kConnect,
    kDisconnect,
    kSend,
    kWatch,
    kUnwatch,
    kProbe,
    kQuarantine,
    kOpenLane,
    kSample,
    kNoteAwaited,
    kSetHeartbeat,
    kRecordBeats,
    kPlanPings,
    kSetServerName,
    kClose,
  };

  struct Command {
    CommandKind kind;
    core::Uid uid = 0;
    core::Endpoint address{};
    core::QuarantineReason reason = core::QuarantineReason::kNone;
    core::Lane lane = core::Lane::kControl;
    uint32_t dial = 0;
    bool on = false;
    core::HeartbeatOptions heartbeat{};
    core::PingPlan pings{};
    std::vector<uint8_t> bytes{};
    std::shared_ptr<SendBacklog> backlog{};
  };

  void Enqueue(Command command);
  SendResult QueueSend(core::Uid uid, core::Bytes bytes);
  void NoteCommands();
  void WakeForCommands();
  // Marks this host as touched and returns the time. Every I/O callback calls this first.
  uint64_t Begin();
  void Touch();
  void Run(const Command& command, uint64_t now_us);
  void RunOnPlane(const Command& command, uint64_t now_us);
  void RunEarlyCommands(uint64_t now_us);
  void Listen();
  void ListenOn(const std::vector<SocketAddress>& addresses);
  void StartPlane(const core::Endpoint& bind);
  void StartFailed(int status, const char* what);
  void ResumeAccepting();
  void ResumeAcceptingIfDue(uint64_t now_us);
  // When a paused listener resumes, or kNever.
  uint64_t AcceptingAgainUs() const;
  void PauseAccepting(uint64_t now_us);
  void AcceptAll(uint64_t now_us);
  void Admit(Descriptor accepted, const std::string& remote, uint64_t now_us);
  int CloseNext(uint64_t now_us);
  void CloseListener();
  bool KeepHandOver(core::ConnectionId id, HandedOver handed);
  core::Event WithFault(core::Event bad_input) const;
  void NoteLinkAddress(const core::Event& link_up);
  void AllowSends(const core::Event& link_up);
  void MaybeFinish();
  void EndIfLinked(core::ConnectionId id, uint64_t now_us);
  // Creates a socket, with TLS if enabled. `dialled` is the host name to verify, or nullopt for an acceptor.
  std::unique_ptr<Socket> NewSocket(core::ConnectionId id, std::optional<std::string> dialled);
  Socket* FindSocket(core::ConnectionId id) const;
  // The host that a certificate at this address must name.
  const std::string& ServerNameOf(const core::Endpoint& address) const;

  NodeOptions options_;  // its `tls` has been moved to `tls_`
  ControlThread* const thread_;
  JsLoop* const js_loop_;
  EventRing ring_;
  core::Counters counters_;
  std::atomic<bool> wake_pending_{false};

  std::mutex mutex_;
  std::vector<Command> commands_;  // guarded by mutex_
  // The peers that JavaScript may send to, as of the last link event.
  std::unordered_map<core::Uid, std::shared_ptr<SendBacklog>> backlogs_;  // guarded by mutex_
  // Lane sockets that JavaScript has not adopted yet.
  std::unordered_map<core::ConnectionId, HandedOver> hand_overs_;  // guarded by mutex_
  std::shared_ptr<const TlsContext> tls_;                          // guarded by mutex_
  std::atomic<bool> has_commands_{false};
  bool owes_wake_ = false;  // JavaScript thread only

  // Control thread only.
  OpensslAuth auth_;
  std::shared_ptr<HandshakePool> pool_;  // TLS only; must outlive the sockets
  std::unique_ptr<Resolver> resolver_;   // created by the first dial; must outlive the sockets
  std::unique_ptr<core::ControlPlane> plane_;
  core::FlatMap<core::ConnectionId, std::unique_ptr<Socket>> sockets_;
  std::vector<core::ConnectionId> dirty_;
  std::vector<std::pair<core::ConnectionId, core::GatedReason>> failed_connects_;
  std::map<std::pair<std::string, uint16_t>, std::string> server_names_;
  // The name that the certificate must have, while the dial of a sample starts.
  std::string sample_name_;
  std::vector<Command> early_;  // deferred until the control plane exists
  Listener* listener_ = nullptr;
  std::unique_ptr<NameLookup> resolve_;  // of the listen address
  bool has_tls_ = false;
  bool touched_ = false;  // a flush is scheduled before the loop sleeps
  bool wake_wanted_ = false;
  bool closing_ = false;
  bool finished_ = false;
};

}  // namespace skein::io
