/** Decides whether a member may have failed together with all its observers. Only a roll call detects that. */

/** The highest expected number of such members that needs no roll call. */
const UNDETECTED_FAILURES_MAX = 0.001

/**
 * If a fraction g of N members is missing, the expected number of such members is N * g^(K + 1), where K is
 * `observersMax`. In a full mesh, a roll call is cheap enough for every failure.
 */
export function needsRollCall(members: number, missingShare: number, observersMax: number): boolean {
  return members <= observersMax + 1 || members * missingShare ** (observersMax + 1) > UNDETECTED_FAILURES_MAX
}
