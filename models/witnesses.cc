// A timed model of the witnesses: W1 to W6 in docs/internals/rules.md. It runs seeded, random schedules.
// The rules must pass every run. Each planted fault must fail the check that its row names.
//
// There is one lease holder, five other members, and a coordinator. Consensus is abstract, because authority.cc covers
// it: only the latest coordinator acts, and it adopts the last committed or the last written record.
// Time passes in ticks. A clock gains 4 or 5 units in a tick, so the margin for drift is 1.25 instead of 1.02.
//
// Hostile  Each direction of a link is by turns fast, slow, held or cut. Loops block, and witnesses restart, also as
//          0.9.0. The coordinator revokes, withdraws, changes L and the lists, and is replaced, also by one of 0.9.0.
//          `lease`: no lease is valid after the drop. `signal`: a running holder has aborted its work by then.
//          `list`: the record covers each list that can still extend the lease. This finds the faults that need too
//          rare a schedule to fail `lease`.
// Busy     Any event loops block, for less than the limit. `abort`: the holder aborts nothing.
// Kill     The holder dies in a healthy cluster. `failover`: it is dropped one round trip after the wait of A6.
#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <string_view>
#include <utility>
#include <vector>
using std::max, std::min;

enum Variant {
  Design, NamesUncommitted, ReusesIds, HalfIsQuorum, EchoFromArrival, RunFromSending, GapKeepsRun, LateRunCounts,
  NoLimit, TakesEarlierRequest, TakesLowerTerm, GrantsEarlierRequest, AlwaysSuspends, ReportsItself, NoReportMargin,
  RestartForgets, RoundBeforeWait, EarlierRoundCounts, RoundOutlivesGrant, NewestListOnly, NewestLimitOnly,
  NoLimitMargin, RetiresAtOnce, RetiresAfterLease, RetiresBeforeCommit, ReportsLatestGrant, StoresShortLease,
  LowersAtOnce, NoPings, AlwaysPings, NoReports,
};
Variant variant;
bool is(Variant one) { return variant == one; }

enum World { Hostile, Busy, Kill };
enum Mode { Fast, Slow, Held, Cut };
enum Rule { Majority, LowestBreaksTie, LowestDecides };
constexpr int HOLDER = 0, MEMBERS = 6, COORDINATOR = MEMBERS, NEVER = 1 << 24, LONG_AGO = -NEVER;
using Task = std::function<void()>;

struct List {
  int id = 0, limit = 0;  // No list has the id 0.
  unsigned members = 0;
  Rule rule = Majority;

  bool isQuorum(unsigned some) const {
    int surplus = 2 * std::popcount(some & members) - std::popcount(members);
    bool hasLowest = some & members & -members;
    if (rule == LowestDecides) return hasLowest;
    return surplus > 0 || (surplus == 0 && (is(HalfIsQuorum) || (rule == LowestBreaksTie && hasLowest)));
  }
};
struct Record {
  int stamp, lease, revokedAt;  // The stamp stands for term and version. `revokedAt` is a tick, or NEVER.
  std::vector<List> lists;      // The newest is the last.

  bool isRevoked() const { return revokedAt != NEVER; }
  List newest() const { return lists.empty() ? List{} : lists.back(); }
};
struct Grant { int term, requested, lease, listId; };
struct Status { int term, round, requested, listId; bool reportsHolder; };
struct Link { Mode mode = Fast; std::vector<Task> held; };
struct Node {
  int rate, blockedUntil = 0, echoedAt = LONG_AGO;
  bool isOld = false;     // It runs 0.9.0.
  bool isBehind = false;  // It answers calls, but accepts no record.
  std::vector<Task> backlog;
  Record accepted{};
};

struct Run {
  World world;
  uint64_t seed;
  int E = world == Hostile ? 40 : 200, tick = 0;
  Node nodes[MEMBERS + 1];
  Link links[MEMBERS + 1][MEMBERS + 1];
  std::vector<Task> due[32];  // By tick, as a ring.

  int below(int bound) { return ((seed = seed * 6364136223846793005 + 1442695040888963407) >> 33) % bound; }
  bool chance(int perMille) { return below(1000) < perMille; }
  template <class T> T pick(std::initializer_list<T> values) { return values.begin()[below(values.size())]; }
  bool isRunning(int node) { return tick >= nodes[node].blockedUntil; }
  // The ticks after which a node knows that `time` has passed on every clock.
  int expiry(int node, int time, bool hasMargin = true) {
    return (time * (hasMargin ? 5 : 4) + 4 * nodes[node].rate - 1) / (4 * nodes[node].rate);
  }

  // Control threads use `send`, and never wait for an event loop.
  void send(int from, int to, Task task) {
    Link& link = links[from][to];
    int delay = world != Hostile ? 1 : link.mode == Slow || chance(odds.stragglers) ? below(24) : 0;
    if (link.mode != Cut) (link.mode == Held ? link.held : due[(tick + delay) % 32]).push_back(std::move(task));
  }
  void sendToLoop(int from, int to, Task task) {
    send(from, to, [=, this] { isRunning(to) ? task() : nodes[to].backlog.push_back(task); });
  }
  void setMode(Link& link, Mode mode) {
    link.mode = mode;
    if (mode != Held) for (Task& task : std::exchange(link.held, {})) due[tick % 32].push_back(std::move(task));
  }

  // ---- The holder. Its times are on its own clock.
  struct Echoes { int runBegan = NEVER, until = LONG_AGO; bool isOutstanding = false; } echoes[MEMBERS];
  Grant grant{0, 0, E, 0};
  List witnesses;
  int leaseEnd = LONG_AGO, listOfEnd = 0, graceEnd = LONG_AGO, pingAt = 0;
  bool isWorking = false, hasAborted = false;
  int now() { return tick * nodes[HOLDER].rate; }

  void pingWitnesses() {  // W2
    if (is(NoPings) || now() < pingAt || (now() < grant.requested + grant.lease * 3 / 10 && !is(AlwaysPings))) return;
    pingAt = now() + min(grant.lease / 10, E / 5);
    unsigned all = 0;
    for (const List& list : nodes[HOLDER].accepted.lists) all |= list.members;
    for (int n = 1; n < MEMBERS; n++) {
      if (!(all >> n & 1) || std::exchange(echoes[n].isOutstanding, true)) continue;
      send(HOLDER, n, [this, n, sent = now()] {
        if (nodes[n].isOld) return;
        nodes[n].echoedAt = tick;
        send(n, HOLDER, [this, n, sent] { onEcho(echoes[n], sent); });
      });
    }
  }
  void onEcho(Echoes& from, int sent) {
    bool beginsRun = is(GapKeepsRun) ? from.runBegan == NEVER : now() >= from.until;
    if (beginsRun) from.runBegan = is(RunFromSending) ? sent : now();
    from.until = max(from.until, (is(EchoFromArrival) ? now() : sent) + E);
    from.isOutstanding = false;
  }
  int endOfGrant() {  // W3
    int plainEnd = grant.requested + grant.lease, end = plainEnd, until[MEMBERS] = {NEVER};
    for (int n = 1; n < MEMBERS; n++) until[n] = echoes[n].runBegan < plainEnd || is(LateRunCounts) ? echoes[n].until : LONG_AGO;
    for (int time : until) {
      if (time <= end || witnesses.limit == 0) continue;
      unsigned lasting = 0;
      for (int n = 0; n < MEMBERS; n++) lasting |= (until[n] >= time) << n;
      if (witnesses.isQuorum(lasting)) end = time;
    }
    return is(NoLimit) ? end : max(plainEnd, min(end, grant.requested + witnesses.limit));
  }
  void extend() {
    if (int end = grant.term > 0 ? endOfGrant() : LONG_AGO; end > leaseEnd) leaseEnd = end, listOfEnd = grant.listId;
  }
  void onGrant(Grant next) {
    if (next.term < grant.term && !is(TakesLowerTerm)) return;
    if (next.term == grant.term && next.requested < grant.requested && !is(TakesEarlierRequest)) return;
    grant = next, witnesses = {};
    for (const List& list : nodes[HOLDER].accepted.lists) if (list.id == next.listId) witnesses = list;  // W1
    extend();
    isWorking |= now() < leaseEnd;
  }
  void stepHolder() {  // A5
    if (tick == nodes[HOLDER].blockedUntil) graceEnd = now() + E / 2;
    extend();
    if (isWorking && now() >= max(leaseEnd + (is(AlwaysSuspends) ? E / 2 : 0), graceEnd)) isWorking = false, hasAborted = true;
  }

  // ---- Every member.
  static Record stripped(Record record) {  // W6
    if (!is(StoresShortLease)) for (const List& list : record.lists) record.lease = max(record.lease, list.limit);
    record.lists.clear();
    return record;
  }
  void onCall(int n, int callTerm, int callRound, const Record& record) {
    Node& me = nodes[n];
    if (record.stamp > me.accepted.stamp && !me.isBehind) me.accepted = me.isOld ? stripped(record) : record;
    bool isSilent = tick >= me.echoedAt + expiry(n, E, !is(NoReportMargin));  // W4
    bool mayReport = !me.isOld && (n != HOLDER || is(ReportsItself)) && !is(NoReports);
    Status status{callTerm, callRound, now(), is(ReportsLatestGrant) ? grant.listId : listOfEnd,
                  me.accepted.isRevoked() && isSilent && mayReport};
    sendToLoop(n, COORDINATOR, [=, this] { onStatus(n, status); });
  }

  // ---- The coordinator. Its times are ticks.
  Record committed, written;
  std::vector<Record> history;  // By stamp.
  int term = 1, round = 0, grantedAt = 0, droppedAt = NEVER;
  struct Term {
    bool hasCommitted = true;
    int requested = LONG_AGO, holdersList = 0, countsFrom = NEVER;
    unsigned reports = 0;
    std::map<int, int> endByLease;
  } mine;

  void write(Record next) { next.stamp = history.size(), history.push_back(written = next); }
  int anyLease() { return pick({E / 2, E, 2 * E}); }
  List anyList() {
    List list{is(ReusesIds) ? written.newest().id + 1 : int(history.size())};
    if (world == Hostile && chance(150)) return list;
    list.limit = world == Hostile ? pick({3 * E / 2, 3 * E, 6 * E}) : 6 * E;
    list.rule = world == Hostile ? pick({Majority, LowestBreaksTie, LowestDecides}) : Majority;
    for (int size = world == Hostile ? 1 + below(5) : 3 + below(3); std::popcount(list.members) < size;) list.members |= 1 << below(MEMBERS);
    return list;
  }
  // R5 at its best: the successor waits only from the arrival of the last granted request.
  void elect() {
    Node& me = nodes[COORDINATOR];
    me.rate = pick({4, 5}), me.isOld = chance(200);
    Record found = chance(500) ? committed : written;
    write(me.isOld || chance(200) ? stripped(found) : found);
    term++, mine = {false};
    mine.endByLease[written.lease] = grantedAt + expiry(COORDINATOR, written.lease);
  }
  void onStatus(int n, Status status) {
    if (status.term != term || !mine.hasCommitted || droppedAt != NEVER) return;
    if (status.reportsHolder && (status.round >= mine.countsFrom || is(EarlierRoundCounts))) mine.reports |= 1 << n;
    if (n != HOLDER || (status.requested <= mine.requested && !is(GrantsEarlierRequest))) return;
    mine.requested = status.requested, mine.holdersList = status.listId;
    if (committed.isRevoked() || written.isRevoked()) return;  // R1
    Grant next{term, status.requested, min(committed.lease, written.lease), (is(NamesUncommitted) ? written : committed).newest().id};
    grantedAt = tick, mine.endByLease[next.lease] = tick + expiry(COORDINATOR, next.lease);
    if (!is(RoundOutlivesGrant)) mine.countsFrom = NEVER, mine.reports = 0;
    sendToLoop(COORDINATOR, HOLDER, [=, this] { onGrant(next); });
  }
  int endOfLeasesAbove(int lease) {
    int latest = LONG_AGO;
    for (auto [granted, end] : mine.endByLease) if (granted > lease) latest = max(latest, end);
    return latest;
  }
  int endOfWait() { return min(endOfLeasesAbove(0), written.revokedAt + expiry(COORDINATOR, written.lease)); }  // A6, R2
  bool hasPassed(int limit) { return tick >= grantedAt + expiry(COORDINATOR, limit, !is(NoLimitMargin)); }
  bool mayDrop() {  // W4
    if (!written.isRevoked()) return false;
    if (mine.countsFrom == NEVER && (tick >= endOfWait() || is(RoundBeforeWait))) mine.countsFrom = round + 1;
    return tick >= endOfWait() && std::ranges::all_of(written.lists, [&](const List& list) {
      if (is(NewestListOnly) && list.id != written.newest().id) return true;
      return list.isQuorum(mine.reports) || hasPassed((is(NewestLimitOnly) ? written.newest() : list).limit);
    });
  }
  void writeNext(int revocations, int changes) {
    Record next = written;
    if (chance(next.isRevoked() ? revocations / 2 : revocations)) next.revokedAt = next.isRevoked() ? NEVER : tick;
    if (chance(changes) && !nodes[COORDINATOR].isOld) next.lists.push_back(anyList());
    if (world == Hostile && chance(changes)) {  // A5
      int lease = anyLease();
      if (lease > next.lease || tick >= endOfLeasesAbove(lease) || is(LowersAtOnce)) next.lease = lease;
    }
    int named = (is(RetiresBeforeCommit) ? next : committed).newest().id;
    std::erase_if(next.lists, [&](const List& list) {  // W5
      bool isUnused = mine.holdersList == named || nodes[HOLDER].isOld || hasPassed(is(RetiresAfterLease) ? next.lease : list.limit);
      return list.id < named && (isUnused || is(RetiresAtOnce));
    });
    bool isSame = next.revokedAt == written.revokedAt && next.lease == written.lease &&
                  std::ranges::equal(next.lists, written.lists, {}, &List::id, &List::id);
    if (!isSame) write(next);
  }
  void stepCoordinator() {
    if (chance(odds.commits)) committed = written, mine.hasCommitted = true;
    if (committed.stamp == written.stamp) {
      if (mayDrop()) return void(droppedAt = tick);
      writeNext(odds.revocations, odds.changes);
    }
    round++;
    // The other members matter only for their reports.
    for (int n = 0; n < (written.isRevoked() ? MEMBERS : 1); n++)
      sendToLoop(COORDINATOR, n, [this, n, term = term, round = round, stamp = written.stamp] { onCall(n, term, round, history[stamp]); });
  }

  // ---- The schedule. Each run has its own odds, in thousandths per tick, so that some runs have much of one fault.
  struct {
    int commits = 1000, revocations = 0, changes = 0, elections = 0, links = 0, grantLinks = 0, blocks = 0, restarts = 0;
    int stragglers = 0, refusals = 0;
  } odds;
  int calmUntil = 10, killedAt = NEVER;

  void disturb() {
    auto anyMode = [&] { return pick({Fast, Fast, Slow, Held, Cut}); };
    int n = 1 + below(MEMBERS - 1);
    for (Link* link : {&links[HOLDER][n], &links[n][HOLDER], &links[COORDINATOR][n], &links[n][COORDINATOR]})
      if (chance(odds.links)) setMode(*link, anyMode());
    for (Link* link : {&links[HOLDER][COORDINATOR], &links[COORDINATOR][HOLDER]})
      if (chance(odds.grantLinks)) setMode(*link, anyMode());
    if (chance(odds.links / 4)) {
      Mode out = anyMode(), in = anyMode();
      for (int other = 1; other < MEMBERS; other++) setMode(links[HOLDER][other], out), setMode(links[other][HOLDER], in);
    }
    if (chance(500)) echoes[n].isOutstanding = false;  // A new connection.
    if (int any = below(MEMBERS + 1); isRunning(any) && chance(odds.blocks)) nodes[any].blockedUntil = tick + 1 + below(30);
    if (chance(odds.restarts)) nodes[n].echoedAt = is(RestartForgets) ? LONG_AGO : tick, nodes[n].isOld = chance(200);
    if (chance(odds.refusals)) nodes[HOLDER].isBehind = chance(700);
    if (chance(odds.elections)) elect();
  }
  void blockLoops() {
    if (tick < calmUntil) return;
    for (Node& node : nodes) if (chance(500)) node.blockedUntil = tick + 1 + below(E), calmUntil = max(calmUntil, node.blockedUntil + 8);
  }
  void kill() {
    if (tick == killedAt) nodes[HOLDER].blockedUntil = NEVER;
    if (tick == killedAt + 8) write({0, written.lease, tick, written.lists});
  }
  void begin() {
    for (Node& node : nodes) node.rate = pick({4, 5});
    history.resize(1);
    write({0, anyLease(), NEVER, {anyList()}});
    committed = written;
    if (world == Busy) odds.changes = pick({0, 20});
    if (world == Kill) killedAt = 70 + below(20);
    if (world != Hostile) return;
    nodes[HOLDER].isOld = chance(20);
    odds = {pick({150, 1000}), pick({20, 60, 200}), pick({0, 30, 200}), pick({0, 20, 100}),
            pick({0, 50, 300}), pick({10, 50, 200}), pick({0, 0, 100}), pick({0, 0, 100}), pick({0, 300}), pick({0, 150})};
  }

  bool isListCovered() {
    auto isSame = [&](const List& list) { return list.id == witnesses.id && list.members == witnesses.members; };
    return now() >= grant.requested + witnesses.limit || written.lease >= witnesses.limit || std::ranges::any_of(written.lists, isSame);
  }

  // Returns the check that fails, or "".
  std::string_view play(bool checksList) {
    for (begin(); tick < min(world == Busy ? 600 : 200, droppedAt + 30); tick++) {
      world == Hostile ? disturb() : world == Busy ? blockLoops() : kill();
      if (isRunning(HOLDER)) stepHolder();
      if (tick < killedAt) pingWitnesses();
      for (int n = 0; n <= COORDINATOR; n++) if (isRunning(n)) for (Task& task : std::exchange(nodes[n].backlog, {})) task();
      while (!due[tick % 32].empty()) for (Task& task : std::exchange(due[tick % 32], {})) task();
      if (isRunning(COORDINATOR) && droppedAt == NEVER) stepCoordinator();
      while (!due[tick % 32].empty()) for (Task& task : std::exchange(due[tick % 32], {})) task();
      if (world == Busy && hasAborted) return "abort";
      if (tick > killedAt && droppedAt == NEVER && tick >= grantedAt + expiry(COORDINATOR, written.lease) + 2) return "failover";
      if (checksList && !isListCovered()) return "list";
      if (droppedAt == NEVER || grant.term == 0) continue;
      // A blocked holder could resume at any time, so its lease counts as it would then compute it.
      if (now() < max(leaseEnd, endOfGrant())) return "lease";
      if (isWorking && isRunning(HOLDER) && now() >= graceEnd) return "signal";
    }
    return "";
  }
};

struct Row { const char* name; Variant variant; std::string_view fails = "lease"; };
const Row ROWS[] = {
  {"W1: a grant names an uncommitted list", NamesUncommitted},
  {"W1: two terms give two lists the same id", ReusesIds, "list"},
  {"W1: any half of a list is a quorum", HalfIsQuorum},
  {"W2: an echo counts from its arrival", EchoFromArrival},
  {"W2: a run begins at the sending of its ping", RunFromSending},
  {"W2: a gap does not end a run", GapKeepsRun},
  {"W2: the holder sends no pings", NoPings, "abort"},
  {"W2: a timely grant postpones no ping", AlwaysPings, "failover"},
  {"W3: a run counts that began after L", LateRunCounts},
  {"W3: echoes keep a lease beyond the limit", NoLimit},
  {"W3: the holder takes a grant of an earlier request", TakesEarlierRequest},
  {"W3: the holder takes a grant of a lower term", TakesLowerTerm, "list"},
  {"W3: the coordinator grants an overtaken request", GrantsEarlierRequest, "list"},
  {"W3: a running holder first suspends its work", AlwaysSuspends, "signal"},
  {"W4: a holder reports itself", ReportsItself},
  {"W4: a witness reports without the margin", NoReportMargin},
  {"W4: a restarted witness reports at once", RestartForgets},
  {"W4: the round begins before the wait has ended", RoundBeforeWait},
  {"W4: answers to earlier rounds count", EarlierRoundCounts},
  {"W4: the round outlives a withdrawal and a grant", RoundOutlivesGrant},
  {"W4: only the newest list must report", NewestListOnly},
  {"W4: the newest limit applies to all lists", NewestLimitOnly},
  {"W4: the limit passes without the margin", NoLimitMargin},
  {"W4: witnesses report nothing", NoReports, "failover"},
  {"W5: an older list goes at once", RetiresAtOnce},
  {"W5: an older list goes after L without a grant", RetiresAfterLease},
  {"W5: an older list goes before the next is committed", RetiresBeforeCommit, "list"},
  {"W5: the holder reports the list of its latest grant", ReportsLatestGrant},
  {"W6: 0.9.0 reads L instead of the limit", StoresShortLease},
  {"W6: a coordinator lowers L at once", LowersAtOnce},
  {"the design", Design, ""},
};

// A planted fault runs until it fails. Of 50 runs, one is busy and one has a kill.
bool search(const Row& row, int runs) {
  variant = row.variant;
  std::string_view failed;
  int seed = 0, drops = 0;
  while (failed.empty() && seed < runs) {
    seed++;
    Run run{seed % 50 == 1 ? Busy : seed % 50 == 2 ? Kill : Hostile, seed * 0x9e3779b97f4a7c15};
    failed = run.play(row.variant == Design || row.fails == "list"), drops += run.droppedAt != NEVER;
  }
  printf("%-52s %7d runs, %7d drops, %s%s\n", row.name, seed, drops, failed.empty() ? "holds" : "fails: ", failed.data());
  fflush(stdout);
  return failed == row.fails;
}

// Arguments: a part of the rows' names, and the number of runs.
int main(int count, char** arguments) {
  std::string_view chosen = count > 1 ? arguments[1] : "";
  int runs = count > 2 ? atoi(arguments[2]) : 100'000;
  auto isChosen = [&](const Row& row) { return std::string_view(row.name).find(chosen) != chosen.npos; };
  bool isGood = std::ranges::any_of(ROWS, isChosen);
  for (const Row& row : ROWS) if (isChosen(row)) isGood &= search(row, runs);
  puts(isGood ? "as expected" : "NOT as expected");
  return !isGood;
}
