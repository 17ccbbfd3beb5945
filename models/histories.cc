// An exhaustive model of when a history may start: F2, A7a, D4, D6 and U1 in docs/internals/rules.md.
// The rules must hold in each row that says so, and every other row must fail. Usage: histories [-v] [ROW].
//
// The model has no time and no network. Any members may lose their cluster, and any former member may form one at any
// time. That covers partitions, crashes and every timer. No operator overrides a wait.
// models/authority.cc shows that the records of one history form a chain, so only its latest voters appear here.
// One unit saves twice. Two checks apply: no second history starts, and no owner continues from an older save.
#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <string>
#include <unordered_set>
#include <vector>
using Set = uint8_t;  // One bit per node.

enum Variant {
  Design,
  FounderGoesAhead,    // F2: a founder without a disk need not wait for most of its contacts.
  NeedsNoMemory,       // D4: seeds without a disk may start a first history.
  TimerOverrides,      // D6: a cluster that has waited long enough starts a history.
  FallsBack,           // D6: a unit whose last save is damaged continues from the one before.
  AwaitsNobody,        // U1: a folder without a record does not wait for the disks that it remembers.
  ForgetsAwaited,      // U1: the awaited disks are not stored.
  OnlyFoundersAwait,   // U1: a folder that joins a new cluster does not wait.
};
enum Feature {
  Restarts = 1,     // Nodes without a disk lose their memory.
  MayForget = 2,    // Loopback, or `dataDir: false`.
  SeedsPresent = 4, // The first history starts while most seeds are members, so that they hold its record.
  Upgrade = 8,      // The cluster first saves without leases. Then all nodes stop, and start with them.
  Damage = 16,      // The last save on a disk may be damaged.
  Splits = 32,      // After an upgrade, a cluster may lose some members. Otherwise it only stops as a whole.
};
struct Row {
  const char* name;
  bool holds;
  Variant variant;
  int nodes;
  Set first, seeds, disks;  // `first`: the members at the start. The other nodes join later.
  int losses;               // How often members may lose their cluster.
  int features;
};

constexpr int NODES_MAX = 4, SAVES = 2, ANY = 99;
struct Node {
  Set cluster;      // The members of its cluster, or 0.
  Set seedsSeen;    // The seeds that are or have been members of it.
  Set remembered;   // The members of its last cluster.
  Set unchanged;    // Those of them that are still the same incarnation.
  Set awaited;      // With a disk, U1. Without one, the contacts of a founder.
  uint8_t version;  // The last intact save on its disk.
};
struct State {
  Node node[NODES_MAX];
  Set withRecord, voters;
  uint8_t saves, losses, lacksLeases, fault;
};
enum Fault { None, TwoHistories, LostSave };
struct Step { const char* text; Set set; };

Row row;
bool is(Variant variant) { return row.variant == variant; }
bool has(Feature feature) { return row.features & feature; }
int count(unsigned set) { return std::popcount(set); }
#define EACH_NODE(n, set) for (unsigned rest = (set), n; n = std::countr_zero(rest), rest; rest &= rest - 1)
#define EACH_PART(part, whole) for (Set part = (whole); part; part = (part - 1) & (whole))

// Q8 and V1.
Set counted(Set members) { return members & row.disks ? members & row.disks : members; }
bool isQuorum(Set voters, Set here) {
  return 2 * count(voters & here) > count(voters) || (2 * count(voters & here) == count(voters) && here & voters & -voters);
}

void setMembers(State& s, Set members, Set seedsSeen) {
  EACH_NODE(n, members) {
    Node& node = s.node[n];
    node.cluster = node.remembered = node.unchanged = members;
    node.seedsSeen = seedsSeen | (members & row.seeds);
    if (row.disks >> n & 1) node.awaited &= ~members;
    else if (2 * count(node.awaited & members) > count(node.awaited)) node.awaited = 0;
  }
  if (s.withRecord & members) s.withRecord |= members;
}

// Node `n` forms a cluster, or joins that of the `others`.
void enter(State& s, int n, Set others) {
  Node& node = s.node[n];
  bool isNewCluster = !(node.unchanged & others), hasDisk = row.disks >> n & 1;
  if (hasDisk && !s.lacksLeases && !is(AwaitsNobody) && (is(OnlyFoundersAwait) ? !others : isNewCluster || node.version))
    node.awaited |= node.remembered & row.disks;
  if (!hasDisk && !others && !is(FounderGoesAhead)) node.awaited = node.remembered;
  setMembers(s, others | 1 << n, others ? s.node[std::countr_zero(others)].seedsSeen : 0);
}

void endIncarnations(State& s, Set nodes) {
  for (Node& node : s.node) node.unchanged &= ~nodes;
  EACH_NODE(n, nodes) {
    s.node[n].cluster = s.node[n].seedsSeen = 0;
    if (!(row.disks >> n & 1) || is(ForgetsAwaited)) s.node[n].awaited = 0;
  }
}

// A7a.
bool mayStartFirst(const State& s, Set members) {
  Set seeds = members & row.seeds, seen = has(SeedsPresent) ? seeds : s.node[std::countr_zero(members)].seedsSeen;
  if (s.withRecord & members || 2 * count(seen) <= count(row.seeds)) return false;
  EACH_NODE(n, members) if (s.node[n].awaited) return false;
  return (seeds ? seeds : members) & row.disks || has(MayForget) || is(NeedsNoMemory);
}

int newestOf(const State& s, Set members) {
  int newest = 0;
  EACH_NODE(n, members) newest = std::max<int>(newest, s.node[n].version);
  return newest;
}

template <class Emit> void exclusiveWork(const State& s, Set members, Emit emit) {
  State t = s;
  if (!s.lacksLeases && !(s.voters && isQuorum(s.voters, members & s.withRecord))) {
    if (!mayStartFirst(s, members) && !is(TimerOverrides)) return;
    t.fault = s.voters ? TwoHistories : newestOf(s, members) < s.saves ? LostSave : None;
    t.voters = counted(members), t.withRecord |= members;
    return emit(t, {"a history starts on", members});
  }
  if (!s.lacksLeases) t.voters = counted(members), emit(t, {"the voters become", t.voters});
  // A quorum knows the number of the last save, so an owner can tell that it has only an older one.
  bool isOlder = newestOf(s, members) < s.saves;
  if (!(has(Upgrade) || has(Damage)) || s.saves == SAVES || (isOlder && !is(FallsBack))) return;
  EACH_PART(holders, members & row.disks) {
    if (count(holders) != std::min(2, count(members & row.disks))) continue;
    t = s, t.saves++, t.fault = isOlder ? LostSave : None;
    EACH_NODE(n, holders) t.node[n].version = t.saves;
    emit(t, {"the unit saves on", holders});
  }
}

template <class Emit> void successors(const State& s, Emit emit) {
  Set all = (1 << row.nodes) - 1;
  EACH_NODE(n, all) {
    const Node& node = s.node[n];
    State t = s;
    if (has(Damage) && node.version > 0 && node.version == s.saves) t.node[n].version--, emit(t, {"a save is damaged on", Set(1 << n)});
    if (node.cluster == 0) {
      if (t = s; !s.lacksLeases && (node.remembered || row.seeds >> n & 1)) enter(t, n, 0), emit(t, {"a cluster is formed by", Set(1 << n)});
      if (t = s; has(Restarts) && !(row.disks >> n & 1)) t.node[n] = {}, t.withRecord &= ~(1 << n), emit(t, {"all is forgotten by", Set(1 << n)});
      continue;
    }
    Set members = node.cluster;
    if (int(n) != std::countr_zero(members)) continue;
    exclusiveWork(s, members, emit);
    EACH_NODE(joiner, all) if (t = s; s.node[joiner].cluster == 0) enter(t, joiner, members), emit(t, {"a join results in", Set(members | 1 << joiner)});
    if (t = s; s.lacksLeases) endIncarnations(t, members), t.lacksLeases = 0, emit(t, {"the upgrade stops", members});
    // Without leases, an operator downs any members, but keeps the last save. With them, the others continue only as a quorum.
    EACH_PART(lost, s.losses < row.losses ? members : 0) {
      Set others = members & ~lost;
      bool maySplit = (!has(Upgrade) || has(Splits)) && isQuorum(counted(members), others);
      if (s.lacksLeases ? !others || newestOf(s, others) < s.saves : others && !maySplit) continue;
      t = s, t.losses += row.losses != ANY, endIncarnations(t, lost), setMembers(t, others, node.seedsSeen);
      emit(t, {"the cluster is lost by", lost});
    }
  }
}

// Breadth first over whole states.
bool search(bool isVerbose) {
  struct Found { State state; size_t parent; Step step; };
  std::vector<Found> found(1);
  found[0].state.lacksLeases = has(Upgrade), setMembers(found[0].state, row.first, 0);
  std::unordered_set<std::string> seen;
  int fault = None;
  bool hasHistory = false;
  for (size_t at = 0; at < found.size() && !fault; at++)
    successors(State(found[at].state), [&](const State& t, Step step) {
      if (fault || !seen.emplace(reinterpret_cast<const char*>(&t), sizeof t).second) return;
      found.push_back({t, at, step}), fault = t.fault, hasHistory |= t.voters;
    });
  const char* results[] = {hasHistory ? "holds" : "holds, and no history starts", "two histories", "a save is lost"};
  printf("%-56s nodes %d, disks %d: %7zu states, %s\n", row.name, row.nodes, count(row.disks), found.size(), results[fault]);
  std::vector<Step> trace;
  for (size_t at = found.size() - 1; isVerbose && fault && at; at = found[at].parent) trace.insert(trace.begin(), found[at].step);
  for (Step step : trace) {
    printf("    %s ", step.text);
    EACH_NODE(n, step.set) putchar('a' + n);
    puts("");
  }
  fflush(stdout);
  return row.holds == !fault;
}

// Node a is the lowest bit.
const Row ROWS[] = {
  {"seeds hold the record: one seed", true, Design, 3, 0b011, 0b100, 0b111, ANY, SeedsPresent},
  {"seeds hold the record: three seeds and a gateway", true, Design, 4, 0b1111, 0b1110, 0b1110, 3, SeedsPresent | Restarts},
  {"seeds hold the record: one disk", true, Design, 3, 0b111, 0b100, 0b100, ANY, SeedsPresent | Restarts},
  {"F2: a partition before the first use", true, Design, 4, 0b1111, 0b1000, 0b1111, 1},
  {"F2: the same beside gateways", true, Design, 4, 0b1111, 0b1000, 0b1100, 1, Restarts},
  {"F2: the same without disks", true, Design, 4, 0b1111, 0b1000, 0, 1, MayForget},
  {"F2: a founder without a disk goes ahead", false, FounderGoesAhead, 3, 0b111, 0b100, 0, 1, MayForget},
  {"F2: a founder with a disk goes ahead", false, AwaitsNobody, 3, 0b111, 0b100, 0b111, 1},
  {"F2: a disk follows a gateway", false, OnlyFoundersAwait, 4, 0b1111, 0b1000, 0b1100, 1},
  {"D4: a seed without a disk", true, Design, 3, 0b111, 0b100, 0b011, ANY, SeedsPresent | Restarts},
  {"D4: that seed starts a history", false, NeedsNoMemory, 3, 0b111, 0b100, 0b011, 1, SeedsPresent | Restarts},
  {"D6: a timer starts a history", false, TimerOverrides, 3, 0b111, 0b111, 0b111, 1, SeedsPresent},
  {"D6: a damaged unit waits", true, Design, 3, 0b111, 0b111, 0b111, 1, SeedsPresent | Damage},
  {"D6: a damaged unit falls back", false, FallsBack, 1, 0b1, 0b1, 0b1, 0, SeedsPresent | Damage},
  {"U1: an upgrade", true, Design, 3, 0b111, 0b100, 0b111, ANY, Upgrade},
  {"U1: an upgrade after a join", true, Design, 3, 0b110, 0b100, 0b111, ANY, Upgrade},
  {"U1: an upgrade beside a gateway", true, Design, 3, 0b111, 0b100, 0b110, 1, Upgrade | Restarts},
  {"U1: a stale folder does not wait", false, AwaitsNobody, 3, 0b111, 0b100, 0b111, 1, Upgrade},
  {"U1: a restart ends the wait", false, ForgetsAwaited, 3, 0b111, 0b100, 0b111, 2, Upgrade},
  {"known limit: a seed that may forget", false, Design, 3, 0b111, 0b100, 0, 1, SeedsPresent | Restarts | MayForget},
  {"known limit: two losses before the first use", false, Design, 3, 0b110, 0b100, 0b111, 2},
  {"known limit: the folder that waits is removed", false, Design, 3, 0b110, 0b100, 0b111, 1, Upgrade | Splits},
  {"known limit: a stale folder knows only a gateway", false, Design, 3, 0b101, 0b100, 0b110, 1, Upgrade},
};

int main(int argc, char** argv) {
  bool isVerbose = argc > 1 && strcmp(argv[1], "-v") == 0, isGood = true;
  const char* only = argc > 1 + isVerbose ? argv[argc - 1] : "";
  int rows = 0;
  for (const Row& one : ROWS)
    if (strstr(one.name, only)) rows++, row = one, isGood &= search(isVerbose);
  if (rows == 0) return printf("no row has \"%s\" in its name\n", only), 2;
  puts(isGood ? "as expected" : "NOT as expected");
  return !isGood;
}
