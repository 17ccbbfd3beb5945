/** Renders load test results as one HTML file. */
import { renderPage } from '../../report/render-page.js'
import type { LoadReport } from './report-data.js'

export function loadReport(data: LoadReport): string {
  return renderPage({ title: 'Load test', name: 'load', data })
}
