/** Builds the URLs of the management API. */

/** Relative, since a proxy may serve the page below a path. */
export function apiUrl(path: string): URL {
  const url = new URL(path, document.baseURI)
  // `fetch` rejects URLs with credentials. The browser sends the page's credentials anyway.
  url.username = ''
  url.password = ''
  return url
}
