/** Every bound of a client from outside. Times in milliseconds. */
export const CLIENT_LIMITS = {
  contactsMax: 64,
  /** Default of `timeoutMs`. */
  connectMs: 10_000,
  /** A contact that has not answered for so long is given up: three times as long as it holds a question. */
  silentMs: 3000,
  /** Between the news of a change and the next question: many changes come as one. */
  restMs: 20,
  /** While there is no contact, so many members are asked so often, beside the contacts. */
  askedMax: 3,
  searchMs: 250,
} as const
