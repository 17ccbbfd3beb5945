// An exhaustive model of the membership steps: Q1 to Q5, Q8 and Q9 in docs/internals/membership-protocol.md.
// The rules must hold in each row that says so. Each weakened variant must break one of the two checks.
// Usage: membership [-v] [ROW]. ROW selects the rows with that text in their name, and -v prints counterexamples.
// The rows named "deep" take minutes each, and run only if ROW selects them.
//
// The model has no time and no failure detector. Any voter may lead, leave out any member, and mark any member.
// Each write goes into a pool, with all that its author knew. Any node may learn any write, at any time or never.
// That covers delays, partitions and crashes. So the view of a node is only the least that it must know.
// A step is atomic, because members acknowledge epochs in rising order, and an outbid leader does not act.
// Joiners are admitted before the start, except in rows with a `Stranger`. Each row runs under every strategy, or with disks under those of Q8.
//
// In every state, the steps that are possible next must pass two checks:
//   One side:  no two of them have disjoint acks. So at most one side of a partition has a quorum.
//   Stays out: none counts the ack of a member that an earlier step has marked and removed.
#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <vector>
using Set = unsigned;   // One bit per node.
using View = uint64_t;  // One set per field. A merge is a bitwise or.

enum Variant {
  Design,
  FullSteps,             // The settings of all nodes exclude quorum steps.
  AnyView,               // Q1: an ack counts in any view.
  VotersOnly,            // Q2: only a quorum of the voters.
  CommittedOnly,         // Q2: only a quorum of the committed members.
  JointOnly,             // Q2: both, as in joint consensus, but no third test.
  FounderBatches,        // Q2: a leader promotes further batches while only the founder is committed.
  LeadersByDigest,       // Q2: the exception for present leaders trusts acks that bring no state.
  ForgetsLeaders,        // Q2: that exception ignores leaders that were removed.
  MarkHides,             // Q3: the digest does not show whether a marked member was promoted.
  LeaveHides,            // Q3: the same for a member that leaves.
  RestartWithQuorum,     // Q4: a restart always ends a vote.
  RestartSkipsJoiners,   // Q4: the side needs no joiners.
  RestartBesideJoiners,  // Q4: the side may lack a voter beside any young joiner, which only a full step promotes.
  RestartBeforeMark,     // Q4: a joiner's restart counts although the acks are older than its mark.
  RestartSkipsAnyVoter,  // Q4: the side may lack any committed voters.
  NoneCommitted,         // Q4: uncommitted voters need only a quorum.
  UnmarkedRemoval,       // Q5: a full step removes a silent exiting member without a mark.
  NoFallback,            // A step leaves out voters although a member takes only full steps.
  DisksOfThisSide,       // Q8: a side without a disk counts all voters.
  IgnoresSilent,         // Q8: the disks count alone beside a member that announces nothing.
  SwitchesAtOnce,        // Q8: all voters count until that member is removed, and then the disks.
  RestartedStays,        // Q8: a side need not count the disks although that member has restarted.
  LateBesideAbsent,      // Q9: a late restart counts beside absent voters, as a quick one does.
  LateSkipsJoiners,      // Q9: the side needs no joiners.
  PromotesStranger,      // Q9: a partial step promotes a joiner without the wait of Q7.
};
enum Strategy { Majority, MajorityJoinersLowest, Oldest, OldestEvenAlone, Referee, Static2, Static3, STRATEGIES };
const char* STRATEGY_NAMES[] = {"majority", "majority, joiners lowest", "oldest", "oldest even alone", "referee", "static 2", "static 3"};
enum Feature {
  Exits = 1,        // A voter confirms its exit, at any time.
  Restarts = 2,     // A voter or joiner restarts quickly, at any time.
  SilentExits = 4,  // An exiting member falls silent.
  MixedSteps = 8,   // One node, each in turn, takes only full steps.
  GossipAcks = 16,  // Every ack brings its sender's state, as in a small cluster. Otherwise it is only a digest.
  AnyMarks = 32,    // A restarted process may have known of any mark: by a command, or because the time limit of Q9 fails.
  Stranger = 64,    // The last joiner is unknown until a full step admits and promotes it.
};
struct Row {
  const char* name;
  bool holds;
  Variant variant;
  int members, joiners;
  int moves;  // Steps, exits and restarts. The checks look one step further on each side.
  int features;
  Set disks = 0, silent = 0;  // The nodes that announce a disk, and those that announce nothing.
};

constexpr int NODES_MAX = 5;
Row row;
int nodes;
Set all, fullOnly;
enum Counting { All, Both, Disks, Either, COUNTINGS };
bool quorums[COUNTINGS][1 << NODES_MAX][1 << NODES_MAX];  // By the members, and those of them that are reached.
auto isEnough = quorums[All], mayBeEnough = isEnough;     // The rule of the leader, and those that others may follow.
bool is(Variant variant) { return row.variant == variant; }
bool has(Feature feature) { return row.features & feature; }
bool tracksLeaders() { return (has(GossipAcks) && !is(FullSteps) && !is(JointOnly)) || is(LeadersByDigest); }

// LED holds only the leaders whose steps commit a voter. A real node knows of more, and so skips fewer tests.
// DOWNED holds the members that were removed without an exit confirmation.
// ADMITTED holds the stranger.
enum Field { UP, COMMITTED, MARKED, EXITING, EXITED, REMOVED, LED, DOWNED, ADMITTED };
constexpr Set get(View view, Field field) { return view >> NODES_MAX * field & 31; }
constexpr View put(Field field, Set set) { return View(set) << NODES_MAX * field; }
constexpr View removal(Set set) { return View(set) * 0b00001'00001'00001'00001'00001'00001'00001; }  // It outranks every status.
constexpr Set votersOf(View view) { return get(view, UP) & ~get(view, EXITED); }
constexpr bool hasOnlyFounder(View view) { return get(view, COMMITTED) == 1; }  // A removal ends this too.
Set unknownIn(View view) { return has(Stranger) << (nodes - 1) & ~get(view, ADMITTED); }
#define EACH_SUBSET(part, whole) for (Set part = (whole), more = 1; more; more = part, part = (part - 1) & (whole))
#define EACH_NODE(n, set) for (Set rest = (set), n; n = std::countr_zero(rest), rest; rest &= rest - 1)

bool strategyAccepts(Strategy strategy, Set members, Set here) {
  int count = std::popcount(members), reached = std::popcount(here);
  Set first = members & -members;
  switch (strategy) {
    case Majority: return 2 * reached > count || (2 * reached == count && here & first);
    case MajorityJoinersLowest: return 2 * reached > count || (2 * reached == count && here & std::bit_floor(members));
    case Oldest: return here & first ? reached > 1 || count <= 2 : count - reached == 1 && count > 2;
    case OldestEvenAlone: return here & first;
    case Referee: return here & 1;
    case Static2: return reached >= 2 && count <= 3;
    default: return reached >= 3;
  }
}

// Q8. `countingOf` in src/membership/quorum.
void chooseCounting(View view, int leader, Set restarted = 0) {
  Set listed = is(IgnoresSilent) ? 0 : row.silent & ~get(view, REMOVED);
  Set staying = listed & votersOf(view) & ~get(view, MARKED) & ~get(view, EXITING) & ~(is(RestartedStays) ? 0 : restarted);
  bool countsAll = row.silent >> leader & 1 || staying || (listed && is(SwitchesAtOnce));
  isEnough = quorums[countsAll ? All : listed ? Both : Disks];
  mayBeEnough = isEnough == quorums[Both] ? quorums[Either] : isEnough;
}

void tabulateQuorums(Strategy strategy) {
  auto accepts = [&](Set members, Set here) { return !(members & ~here) || strategyAccepts(strategy, members, members & here); };
  for (Set members = 0; members < 1 << NODES_MAX; members++)
    EACH_SUBSET(here, members) {
      bool hasDisk = row.disks & (is(DisksOfThisSide) ? here : members);
      bool ofAll = accepts(members, here), ofDisks = hasDisk ? accepts(members & row.disks, here) : ofAll;
      quorums[All][members][here] = ofAll, quorums[Disks][members][here] = ofDisks;
      quorums[Both][members][here] = ofAll && ofDisks, quorums[Either][members][here] = ofAll || ofDisks;
    }
}

// The guard of full steps for unmarked removals: the other side may have removed the exiting members that are here.
bool mayOtherSideSurvive(View view, Set voters, Set here) {
  Set exiting = get(view, EXITING) & ~get(view, MARKED), staying = voters & ~(exiting & here), others = staying & ~here;
  return staying != voters && others & ~exiting && mayBeEnough[staying][others] && !isEnough[staying][staying & here];
}

// Q2. `VotingMembers.isQuorumOf` in src/membership/quorum.
bool isQuorumOf(View view, Set voters, Set acks, bool skipsThirdTest) {
  Set here = voters & acks, committed = voters & get(view, COMMITTED);
  auto accepts = [&](Set members) { return isEnough[members][members & here]; };
  if (here == voters) return true;
  if (is(VotersOnly) || is(CommittedOnly)) return accepts(is(VotersOnly) ? voters : committed);
  if (!accepts(voters) || !accepts(committed) || mayOtherSideSurvive(view, voters, here)) return false;
  return skipsThirdTest || is(JointOnly) || hasOnlyFounder(view) || accepts(committed | (voters & ~here));
}

// Q4. `VotingMembers.hasQuorum` and `mayEndVotes`.
bool hasWitnesses(View view, Set restarted, Set acks, bool isLate) {
  Set voters = votersOf(view), committed = voters & get(view, COMMITTED), listed = all & ~get(view, EXITED) & ~unknownIn(view);
  Set lacking = (is(RestartSkipsJoiners) || (isLate && is(LateSkipsJoiners)) ? voters : listed) & ~restarted & ~acks;
  if (!lacking) return true;
  if (isLate && !is(LateBesideAbsent)) return false;  // Q9
  if (!committed && !is(NoneCommitted)) return false;
  if (!(restarted & voters) || is(RestartWithQuorum)) return true;
  if ((voters | lacking) != committed || lacking & get(view, MARKED)) return false;
  Set away = restarted | lacking, joiners = listed & ~voters;
  auto isQuorum = [](Set members, Set here) { return mayBeEnough[members][members & here]; };
  EACH_NODE(n, is(RestartSkipsAnyVoter) ? 0 : lacking) if (isQuorum(voters, away & ~(1 << n))) return false;
  EACH_NODE(n, is(RestartBesideJoiners) ? 0 : joiners) if (isQuorum(voters | 1 << n, away)) return false;
  return true;
}

struct State {
  std::array<View, NODES_MAX> views;
  std::array<View, 12> pool;  // In falling order.
  uint16_t stopped, restarted, removed, unused;
  void write(View view) {
    if (std::ranges::find(pool, view) != pool.end()) return;
    if (pool.back()) puts("the pool is too small"), exit(2);
    pool.back() = view, std::ranges::sort(pool, std::greater());
  }
  // Drops the `changes` beyond `view` that none of the `others` can have received, and so can never arrive.
  void dropLost(View changes, View view, Set others, Field barred = REMOVED) {
    for (View& write : pool) if (write & ~view & changes && !(others & ~get(write, barred))) write = 0;
    std::ranges::sort(pool, std::greater());
  }
};

// All views that gossip can produce.
std::vector<View> mergesOf(const State& s) {
  std::vector<View> views;
  auto add = [&](View view) { if (std::ranges::find(views, view) == views.end()) views.push_back(view); };
  for (View write : s.pool) {
    if (!write) break;
    for (size_t i = 0, count = views.size(); i < count; i++) add(views[i] | write);
    add(write);
  }
  return views;
}

struct Step {
  int leader;
  Set acks;
  View view;    // The leader's view when it acts.
  Set hidden;   // Promotions that a member knows of, and that its digest hides from the leader.
  Set ended;    // Restarted joiners, and under Q9 voters too. The epoch must cover their marks.
  bool isFull;  // Every voter without an ack must be marked.
};

// Q1. `Epochs.computeConverged` in src/membership/convergence.
template <class Found> void possibleSteps(const State& s, const std::vector<View>& merges, Found found) {
  EACH_SUBSET(acks, all & ~s.stopped) {
    View known = 0;
    EACH_NODE(n, acks) known |= s.views[n];
    for (View merged : merges)
      EACH_NODE(leader, acks & votersOf(merged)) {
        View own = has(GossipAcks) ? known : s.views[leader], acked = is(AnyView) ? own : known;
        View view = merged | put(MARKED, get(acked, MARKED)) | put(EXITING, get(own, EXITING)) | put(LED, get(own, LED));
        view |= put(ADMITTED, get(own, ADMITTED));
        if (own & ~view || acks & (get(view, MARKED) | unknownIn(view))) continue;
        if (acked & ~view & (put(EXITED, all) | put(REMOVED, all))) continue;
        Set voters = votersOf(view), hidden = get(acked & ~view, UP);
        bool isFullOnly = is(FullSteps) || fullOnly >> leader & 1;
        bool isFull = isFullOnly || (fullOnly & voters && !is(NoFallback));
        if (hidden & acks || (hidden && !isFull && !is(MarkHides) && !is(LeaveHides))) continue;  // Q3
        // Q2: the leader knows of every commitment if no former leader is missing. A downed member may have been one.
        Set missing = (get(view, LED) & ~acks & ~get(view, EXITED)) | (is(ForgetsLeaders) ? 0 : get(view, DOWNED));
        bool knowsAllCommits = tracksLeaders() && !isFull && !missing;
        EACH_SUBSET(restarted, s.restarted & ~get(view, EXITED) & ~unknownIn(view)) {
          chooseCounting(view, leader, restarted);
          // A restart is proven only if the old process has had no time to mark a member of this side.
          // Q9 must also hold if it has done so anyway.
          Set marked = 0;
          EACH_NODE(n, restarted) marked |= get(s.views[n], MARKED);
          bool isLate = marked & acks;
          if ((isLate && !has(AnyMarks)) || (!isFullOnly && !hasWitnesses(view, restarted, acks, isLate))) continue;
          bool countsJoiners = restarted & voters || !(voters & get(view, COMMITTED));
          if (acks & ~voters && !countsJoiners) continue;
          if (isQuorumOf(view, voters & ~restarted, acks, isFullOnly || knowsAllCommits))
            found(Step{int(leader), acks, view, is(LeaveHides) ? 0 : hidden, is(RestartBeforeMark) ? 0 : isLate ? restarted : restarted & ~voters, isFull});
        }
      }
  }
}

// The states after a step whose epoch began in the view `begun`. `LeaderActions` in src/membership/convergence.
template <class Emit> void outcomes(const State& s, const std::vector<View>& merges, const Step& step, View begun, Emit emit) {
  auto [leader, acks, view, hidden, ended, isFull] = step;
  bool removesUnmarked = has(SilentExits) && (is(FullSteps) || is(UnmarkedRemoval));
  EACH_SUBSET(removed, all & ~acks & ~get(view, REMOVED) & ~unknownIn(view))
    EACH_SUBSET(exiting, removesUnmarked ? votersOf(begun) & (acks | removed) : 0) {
      Set unmarked = removed & exiting;
      View start = begun | put(MARKED, (removed & ~exiting) | hidden | ended) | put(EXITING, exiting);
      View concluded = view | start | put(COMMITTED, votersOf(start) & ~get(start, MARKED));
      View lateMarks = put(MARKED, votersOf(view) & ~acks & ~unmarked);
      if (isFull || unmarked) concluded |= lateMarks;
      if (exiting) chooseCounting(view | start, leader);
      if (exiting && !isQuorumOf(view | start, votersOf(view), acks, is(FullSteps))) continue;
      // Q2: while only the founder is committed, there is one batch of new voters.
      bool isFirstBatch = hasOnlyFounder(concluded) && !is(FounderBatches);
      bool mayPromote = !isFirstBatch || votersOf(concluded) == 1;
      EACH_SUBSET(promoted, mayPromote ? all & ~get(concluded, UP) & ~get(concluded, MARKED) & ~removed : 0) {
        bool needsFullStep = (promoted & fullOnly && !is(NoFallback)) || (promoted && is(RestartBesideJoiners));
        View admitted = put(ADMITTED, promoted & unknownIn(0));
        needsFullStep |= admitted && !is(PromotesStranger);
        View downed = tracksLeaders() ? put(DOWNED, removed & ~get(view, EXITED)) : 0;
        View result = concluded | removal(removed) | downed | admitted | put(UP, promoted) | (needsFullStep ? lateMarks : 0);
        if (std::ranges::find(merges, result) != merges.end()) continue;
        State t = s;
        View led = tracksLeaders() && get(concluded & ~view, COMMITTED) ? put(LED, 1 << leader) : 0;
        // A mark takes `stableAfterMs`, so the proof of a restart also excludes marks made after the acks.
        View learned = start | admitted | (has(Restarts) && (isFull || needsFullStep) ? lateMarks : 0);
        EACH_NODE(n, acks) t.views[n] |= learned | led;
        // Nodes ignore gossip from marked members, except an exit confirmation. A member that has exited or is
        // removed cannot deliver their promotions either: `LostPromotions` in src/membership/quorum.
        Set confirmed = get(view, EXITED) & ~get(view, REMOVED);  // The view has all that these knew.
        Set silenced = get(start, REMOVED) | (s.restarted & get(start, MARKED)) | confirmed;
        if (!hidden) t.dropLost(put(UP, all), view, all & ~acks & ~silenced);
        // Nor can they deliver a removal, and an exit confirmation that downs a healthy member is dropped.
        if (has(AnyMarks)) t.dropLost(put(REMOVED, all), view, all & ~acks & ~silenced, MARKED);
        if (row.silent) t.dropLost(put(REMOVED, row.silent), view, all & ~acks & ~(s.restarted & get(start, MARKED)));
        t.views[leader] = result | led, t.removed |= removed & ~unmarked, t.write(result | led);
        // A leader may promote joiners one by one on the same acks.
        if (!isFull && !needsFullStep && !isFirstBatch && std::popcount(promoted) > 1)
          EACH_NODE(n, promoted) t.write(concluded | admitted | led | put(UP, 1 << n));
        emit(t);
      }
    }
}

template <class Emit> void successors(const State& s, Emit emit) {
  std::vector<View> merges = mergesOf(s);
  std::vector<Step> steps;
  possibleSteps(s, merges, [&](Step step) { steps.push_back(step); });
  for (const Step& step : steps) {
    // Further acks only inform more nodes, so the smallest sets suffice.
    auto isSmaller = [&](const Step& t) { return t.leader == step.leader && t.view == step.view && t.ended == step.ended && t.acks != step.acks && !(t.acks & ~step.acks); };
    if (!step.isFull && !has(SilentExits) && !is(RestartBesideJoiners) && !has(Stranger) && std::ranges::any_of(steps, isSmaller)) continue;
    View own = s.views[step.leader];
    for (View merged : merges)  // The epoch began in a view between the leader's own and the one in which it acts.
      if (!((merged | own) & ~step.view) && !(own & ~merged & ~put(MARKED, all) & ~put(EXITING, all) & ~put(LED, all) & ~put(ADMITTED, all)))
        outcomes(s, merges, step, merged | own, emit);
  }
  for (Feature end : {Exits, Restarts})
    EACH_NODE(n, has(end) ? all & ~s.stopped : 0) for (View merged : merges) {
      View view = s.views[n] | merged;
      if ((end == Exits && !(votersOf(view) >> n & 1)) || (votersOf(s.views[n]) >> n & 1 && view != s.views[n])) continue;
      State t = s;
      t.stopped |= 1 << n;
      if (end == Exits) t.views[n] = 0, t.write(view | put(EXITED, 1 << n));  // The confirmation carries the whole state.
      else t.restarted |= 1 << n;                                             // A restart carries nothing.
      emit(t);
    }
}

Set sides[2];
const char* violation(const State& s) {
  uint32_t possible = 0;  // One bit per set of acks.
  possibleSteps(s, mergesOf(s), [&](Step step) {
    if (step.acks & ~get(step.view, EXITING)) possible |= 1u << step.acks;  // Exiting members have stopped their work.
  });
  EACH_NODE(one, possible) EACH_NODE(other, possible) if (!(one & other)) return sides[0] = one, sides[1] = other, "two sides";
  Set removed = has(AnyMarks) ? 0 : s.removed;  // A late restart undoes a removal that no running node knows of.
  EACH_NODE(n, all & ~s.stopped) removed |= s.removed & get(s.views[n], REMOVED);
  EACH_NODE(one, possible) if (one & removed) return sides[0] = one, sides[1] = 0, "a removed member acts";
  return nullptr;
}

void print(const char* label, Set set) {
  if (set) printf(" %s ", label);
  EACH_NODE(n, set) putchar('a' + n);
}

void print(const State& s) {
  const char* labels[] = {"up", "committed", "marked", "exiting", "exited"};
  for (int n = 0; n < nodes; n++) {
    printf("    %c%s:", 'a' + n, s.stopped >> n & 1 ? " (stopped)" : "");
    for (int f = UP; f < REMOVED; f++) print(labels[f], get(s.views[n], Field(f)) & ~get(s.views[n], REMOVED));
    print("removed", get(s.views[n], REMOVED)), puts("");
  }
  puts("");
}

// Breadth first. The table compares whole states, so no result depends on a hash.
const char* search(bool isVerbose, size_t& count, bool& isCut) {
  std::vector<uint32_t> table(1 << 12), parents(1);
  std::vector<State> states(1);
  Set members = (1 << row.members) - 1;
  states[0].write(put(UP, members) | put(COMMITTED, members));
  EACH_NODE(n, all) states[0].views[n] = states[0].pool[0];
  auto slotOf = [&](const State& t) {
    size_t slot = std::hash<std::string_view>{}({reinterpret_cast<const char*>(&t), sizeof t}) & (table.size() - 1);
    while (table[slot] && memcmp(&states[table[slot]], &t, sizeof t)) slot = (slot + 1) & (table.size() - 1);
    return slot;
  };
  const char* broken = violation(states[0]);
  size_t at = 0;
  for (int depth = 0; depth < row.moves; depth++)
    for (size_t end = states.size(); at < end && !broken; at++)
      successors(State(states[at]), [&](const State& t) {
        size_t slot = slotOf(t);
        if (broken || table[slot]) return;
        table[slot] = states.size(), states.push_back(t), parents.push_back(at), broken = violation(t);
        if (2 * states.size() < table.size()) return;
        if (table.size() == 1 << 26) printf("%s: too many states\n", row.name), exit(2);
        table.assign(2 * table.size(), 0);
        for (size_t i = 1; i < states.size(); i++) table[slotOf(states[i])] = i;
      });
  count += states.size(), isCut |= at < states.size();
  if (broken && isVerbose) {
    std::vector<size_t> path;
    for (size_t i = states.size() - 1; i; i = parents[i]) path.insert(path.begin(), i);
    for (size_t i : path) print(states[i]);
    print("   can act:", sides[0]), print("and", sides[1]), print("only full steps:", fullOnly), puts("");
  }
  return broken;
}

bool check(bool isVerbose) {
  nodes = row.members + row.joiners, all = (1 << nodes) - 1;
  size_t count = 0;
  bool isCut = false;
  const char* broken = nullptr;
  int strategy = 0;
  for (; strategy < (row.disks ? Referee : STRATEGIES) && !broken; strategy++) {
    tabulateQuorums(Strategy(strategy));
    for (int n = 0; n < (has(MixedSteps) ? nodes : 1) && !broken; n++) fullOnly = has(MixedSteps) << n, broken = search(isVerbose, count, isCut);
  }
  printf("%-48s members %d, joiners %d, moves %2d: %9zu states, ", row.name, row.members, row.joiners, row.moves, count);
  if (broken) printf("%s (%s)\n", broken, STRATEGY_NAMES[strategy - 1]);
  else puts(isCut ? "holds" : "holds, and no further move exists");
  fflush(stdout);
  return row.holds == !broken;
}

const Row ROWS[] = {
  {"Q1: an ack counts in any view", false, AnyView, 3, 0, 2},
  {"Q2: a quorum of the voters only", false, VotersOnly, 3, 2, 3},
  {"Q2: a quorum of the committed members only", false, CommittedOnly, 3, 2, 3},
  {"Q2: joint consensus", false, JointOnly, 3, 2, 3, GossipAcks},
  {"Q2: several batches beside the founder", false, FounderBatches, 1, 4, 3},
  {"Q2: a digest vouches for the leaders", false, LeadersByDigest, 3, 2, 3},
  {"Q2: removed leaders are forgotten", false, ForgetsLeaders, 3, 2, 3, GossipAcks},
  {"Q3: a mark hides a promotion", false, MarkHides, 3, 1, 3},
  {"Q3: a leave hides a promotion", false, LeaveHides, 3, 1, 3},
  {"Q4: a restart counts with any quorum", false, RestartWithQuorum, 4, 0, 3, Restarts | GossipAcks},
  {"Q4: a restart counts without any voter", false, RestartSkipsAnyVoter, 4, 0, 3, Restarts | GossipAcks},
  {"Q4: a voter may be away beside a young joiner", false, RestartBesideJoiners, 3, 1, 4, Restarts | GossipAcks},
  {"Q4: a joiner's restart counts before its mark", false, RestartBeforeMark, 2, 2, 5, Restarts | GossipAcks},
  {"Q4: a restart counts without the joiners", false, RestartSkipsJoiners, 2, 3, 3, Restarts},
  {"Q4: uncommitted voters go on alone", false, NoneCommitted, 2, 2, 4, Exits},
  {"Q5: a silent leaver is removed without a mark", false, UnmarkedRemoval, 3, 1, 2, SilentExits | GossipAcks},
  {"no fallback beside full steps", false, NoFallback, 3, 1, 3, MixedSteps | Restarts | GossipAcks},
  {"full steps, competing promotions", false, FullSteps, 3, 2, 3, GossipAcks},
  {"full steps, a hidden promotion", false, FullSteps, 3, 1, 3},
  {"full steps, a silent leaver", false, FullSteps, 3, 1, 2, SilentExits | GossipAcks},
  {"full steps, otherwise", true, FullSteps, 3, 1, 4, Restarts | GossipAcks},
  {"the design", true, Design, 3, 1, 20},
  {"the design", true, Design, 2, 2, 4},
  {"the design", true, Design, 3, 2, 3},
  {"the design, from a founder", true, Design, 1, 4, 3},
  {"the design, from a founder", true, Design, 1, 3, 4, Exits | Restarts},
  {"the design, with exits and restarts", true, Design, 4, 0, 5, Exits | Restarts},
  {"the design, with exits and restarts", true, Design, 5, 0, 3, Exits | Restarts},
  {"the design, with exits and restarts", true, Design, 3, 1, 4, Exits | Restarts},
  {"the design, with exits and restarts", true, Design, 2, 2, 4, Exits | Restarts},
  {"the design, small cluster", true, Design, 3, 1, 20, GossipAcks},
  {"the design, small cluster", true, Design, 3, 2, 3, GossipAcks},
  {"the design, small cluster", true, Design, 2, 3, 3, GossipAcks},
  {"the design, small cluster", true, Design, 3, 1, 4, GossipAcks | Exits | Restarts},
  {"the design, small cluster", true, Design, 2, 2, 4, GossipAcks | Exits | Restarts},
  {"the design, small cluster", true, Design, 1, 3, 4, GossipAcks | Exits | Restarts},
  {"the design, restarts beside joiners", true, Design, 4, 1, 4, GossipAcks | Restarts},
  {"the design, restarts beside joiners", true, Design, 2, 2, 5, GossipAcks | Restarts},
  {"the design, beside full steps", true, Design, 3, 1, 4, MixedSteps | Restarts | GossipAcks},
  {"Q8: a side without a disk counts all", false, DisksOfThisSide, 3, 0, 1, 0, 0b100},
  {"Q8: disks count beside a silent member", false, IgnoresSilent, 3, 0, 1, 0, 0b100, 0b001},
  {"Q8: the rule switches with a removal", false, SwitchesAtOnce, 4, 0, 2, GossipAcks, 0b0100, 0b1000},
  {"Q8: a restart hides the switch", false, RestartedStays, 4, 0, 4, GossipAcks | Restarts, 0b0100, 0b1000},
  {"Q8: the first disk joins", true, Design, 3, 1, 4, Exits | Restarts, 0b1000},
  {"Q8: the first two disks join", true, Design, 2, 2, 3, GossipAcks | Exits | Restarts, 0b1100},
  {"Q8: the last disks go", true, Design, 4, 0, 4, Exits | Restarts, 0b1100},
  {"Q8: a disk replaces another", true, Design, 3, 1, 3, GossipAcks | Exits | Restarts, 0b1100},
  {"Q8: the last silent member goes", true, Design, 4, 0, 4, GossipAcks | Exits | Restarts, 0b0100, 0b1000},
  {"Q8: the last two silent members go", true, Design, 5, 0, 3, GossipAcks | Restarts, 0b00100, 0b11000},
  {"Q8: a silent member joins", true, Design, 3, 1, 4, GossipAcks | Exits | Restarts, 0b0100, 0b1000},
  {"Q9: no time limit", false, Design, 2, 1, 3, GossipAcks | Restarts | AnyMarks | Stranger},
  {"Q9: a partial step promotes a stranger", false, PromotesStranger, 2, 1, 4, GossipAcks | Restarts | Stranger},
  {"Q9: a voter may be away", false, LateBesideAbsent, 4, 0, 4, GossipAcks | Restarts | AnyMarks},
  {"Q9: a joiner may be away", false, LateSkipsJoiners, 2, 2, 4, GossipAcks | Restarts | AnyMarks},
  {"Q9: in time, with a stranger", true, Design, 2, 1, 20, GossipAcks | Exits | Restarts | Stranger},
  {"Q9: in time, with a stranger", true, Design, 3, 1, 4, GossipAcks | Exits | Restarts | Stranger},
  {"Q9: in time, with a stranger", true, Design, 2, 2, 4, GossipAcks | Exits | Restarts | Stranger},
  {"Q9: in time, with a stranger", true, Design, 3, 1, 4, Restarts | Stranger},
  {"Q9: any marks, no stranger", true, Design, 4, 0, 5, Exits | Restarts | AnyMarks},
  {"Q9: any marks, no stranger", true, Design, 3, 1, 4, GossipAcks | Exits | Restarts | AnyMarks},
  {"Q9: any marks, no stranger", true, Design, 2, 2, 4, GossipAcks | Exits | Restarts | AnyMarks},
  {"deep: one joiner", true, Design, 3, 1, 5, Exits | Restarts},
  {"deep: one joiner of five", true, Design, 4, 1, 3, Exits | Restarts},
  {"deep: two joiners", true, Design, 2, 2, 5},
  {"deep: two joiners of five", true, Design, 3, 2, 3, Exits | Restarts},
  {"deep: three joiners", true, Design, 2, 3, 3, Exits | Restarts},
  {"deep: four moves of five", true, Design, 3, 2, 4},
  {"deep: small, restarts beside a joiner", true, Design, 4, 1, 5, GossipAcks | Restarts},
  {"deep: small, two joiners", true, Design, 2, 2, 5, GossipAcks | Exits | Restarts},
  {"deep: small, two joiners of five", true, Design, 3, 2, 3, GossipAcks | Exits | Restarts},
  {"deep: small, three joiners", true, Design, 2, 3, 3, GossipAcks | Exits | Restarts},
  {"deep: small, four moves of five", true, Design, 3, 2, 4, GossipAcks},
};

int main(int argc, char** argv) {
  bool isVerbose = argc > 1 && strcmp(argv[1], "-v") == 0, isGood = true;
  const char* only = argc > 1 + isVerbose ? argv[argc - 1] : "";
  int rows = 0;
  for (const Row& one : ROWS)
    if (*only ? strstr(one.name, only) != nullptr : !strstr(one.name, "deep")) rows++, row = one, isGood &= check(isVerbose);
  if (rows == 0) return printf("no row has \"%s\" in its name\n", only), 2;
  puts(isGood ? "as expected" : "NOT as expected");
  return !isGood;
}
