/** The cuts that this node has taken for exports (E12). */
export class Cuts {
  /** The highest cut that this node has seen. Attempts and answers between units carry it (E13). */
  number = 0

  /** Takes the cut, unless this node has taken it or a later one. */
  advance(cut: number): void {
    if (cut > this.number) this.number = cut
  }
}
