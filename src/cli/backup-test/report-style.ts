import {THEME_STYLE} from '../../domain/text/theme.js'

/** The style sheet of the report. Printing always uses the light colors. */
export const REPORT_STYLE = `${THEME_STYLE}
:where(article *, p) {
  min-width: 0;
  margin: 0;
}
header {
  margin: 2rem 0 1.25rem;
  overflow-wrap: anywhere;
}
h1 {
  margin: 0.375rem 0 0.75rem;
}
dt,
footer {
  color: var(--muted);
  font-size: 0.8125rem;
}
footer,
table + h2 {
  margin: 2.5rem 0 1rem;
}
h3 {
  font-size: 1.125rem;
}
.date,
.age {
  white-space: nowrap;
}
.good {
  --tone: var(--good);
}
.warn {
  --tone: var(--warn);
}
.bad {
  --tone: var(--bad);
}
.idle {
  --tone: var(--muted);
}
.state {
  color: var(--tone);
  font-weight: 600;
}
.state::before {
  content: '';
  display: inline-block;
  width: 0.625em;
  height: 0.625em;
  margin-right: 0.5em;
  border: 0.3125em solid;
  border-radius: 50%;
  box-sizing: border-box;
}
.totals {
  display: flex;
  flex-wrap: wrap;
  gap: 0.25rem 1.5rem;
  margin: 0;
  padding: 0;
  list-style: none;
}
tbody th,
.result {
  overflow-wrap: anywhere;
}
tbody th {
  width: 24%;
}
tbody small {
  display: block;
  font-weight: 400;
}
.age small {
  display: none;
}
article {
  display: flex;
  align-items: start;
  gap: 1rem 1.5rem;
  margin-bottom: 1rem;
  padding: 1.25rem;
  border: 1px solid var(--line);
  border-radius: 10px;
  background: var(--surface);
  overflow: hidden;
  break-inside: avoid;
  scroll-margin-top: 1rem;
}
article.bad {
  border-color: var(--bad);
}
article > div {
  display: grid;
  flex: 1;
  gap: 0.7rem;
}
.title {
  display: flex;
  flex-wrap: wrap;
  align-items: center;
  gap: 0.2rem 0.7rem;
}
.reason,
.hint,
pre {
  white-space: pre-wrap;
}
.hint {
  padding: 0.5rem 0.75rem;
  border-radius: 6px;
  background: var(--page);
  font-size: 0.85rem;
}
.measurements {
  display: flex;
  flex-wrap: wrap;
  gap: 0.5rem clamp(1rem, 3vw, 2.5rem);
}
.measurements dd {
  font-weight: 600;
}
.notes {
  display: grid;
  grid-template-columns: max-content 1fr;
  gap: 0.15rem 1rem;
  padding-top: 0.7rem;
  border-top: 1px solid var(--line);
  font-size: 0.85rem;
}
.notes:empty {
  display: none;
}
.notes dd {
  grid-column: 2;
}
.screen {
  width: 40%;
}
article:has(:checked) {
  flex-direction: column;
  align-items: stretch;
}
.screen:has(:checked) {
  width: 100%;
}
.enlarge {
  display: flex;
  justify-content: end;
  gap: 0.4rem;
  margin-top: 0.3rem;
}
img,
pre {
  border-radius: 6px;
  background: #000;
}
img {
  display: block;
  width: 100%;
  max-height: 50rem;
  object-fit: contain;
}
pre {
  padding: 0.75rem;
  color: #d5dae0;
  font:
    12px/1.4 ui-monospace,
    monospace;
}
@media screen and (max-width: 48rem) {
  thead {
    display: none;
  }
  tbody tr {
    display: grid;
    grid-template-columns: 2fr 3fr;
    gap: 0.125rem 1rem;
    padding: 0.625rem 0;
    border-bottom: 1px solid var(--line);
  }
  tbody :is(th, td) {
    width: auto;
    padding: 0;
    border: 0;
  }
  .age {
    color: var(--muted);
    font-size: 0.8125rem;
    white-space: normal;
  }
  .age small {
    display: inline;
  }
  article {
    flex-direction: column;
    align-items: stretch;
    padding: 1rem;
  }
  .screen {
    width: 100%;
  }
  .notes {
    display: block;
  }
}
@media print, (max-width: 48rem) {
  .enlarge {
    display: none;
  }
}
@media print {
  :root {
    color-scheme: light;
    --page: #fff;
    font-size: 12px;
  }
  body {
    padding: 0;
  }
  pre.screen,
  .hint {
    border: 1px solid var(--line);
    background: none;
    color: inherit;
    font-size: 0.8rem;
  }
}
`
