/** The style sheet of the report. Printing always uses the light colors. */
export const REPORT_STYLE = `
:root {
  color-scheme: light dark;
  --page: #f5f6f7;
  --card: #fff;
  --line: #dcdfe3;
  --text: #1b1f24;
  --muted: #59626d;
  --good: #17703f;
  --warn: #8a5a00;
  --bad: #bb2424;
}
@media screen and (prefers-color-scheme: dark) {
  :root {
    --page: #111418;
    --card: #1a1f25;
    --line: #323a44;
    --text: #e8ebef;
    --muted: #a1abb7;
    --good: #5ccb8a;
    --warn: #e5b454;
    --bad: #ff8b84;
  }
}
* {
  box-sizing: border-box;
  min-width: 0;
  margin: 0;
}
body {
  max-width: 70rem;
  margin: auto;
  padding: clamp(1rem, 4vw, 2.5rem);
  background: var(--page);
  color: var(--text);
  font:
    15px/1.5 system-ui,
    sans-serif;
  overflow-wrap: anywhere;
}
h1 {
  font-size: clamp(1.6rem, 5vw, 2.2rem);
  line-height: 1.25;
  letter-spacing: -0.02em;
}
h2,
.totals b {
  font-size: 1.2rem;
}
.quiet,
small,
dt {
  color: var(--muted);
  font-size: 0.85rem;
}
.date {
  white-space: nowrap;
}
.booted {
  --tone: var(--good);
}
.unconfirmed {
  --tone: var(--warn);
}
.failed {
  --tone: var(--bad);
}
.skipped {
  --tone: var(--muted);
}
.totals {
  display: grid;
  grid-template-columns: repeat(auto-fit, minmax(9rem, 1fr));
  gap: 1rem;
  margin: 1.25rem 0 1.75rem;
  padding: 0;
}
.totals li {
  display: grid;
  align-content: start;
  padding-top: 0.4rem;
  border-top: 4px solid;
  color: var(--tone);
}
article {
  display: flex;
  align-items: start;
  gap: 1rem 1.5rem;
  margin-bottom: 1rem;
  padding: 1.25rem;
  border: 1px solid var(--line);
  border-radius: 10px;
  background: var(--card);
  overflow: hidden;
  break-inside: avoid;
}
article.failed {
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
.badge {
  padding: 0 0.6rem;
  border: 1px solid;
  border-radius: 1rem;
  color: var(--tone);
  font-size: 0.85rem;
  font-weight: 600;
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
    --page: #fff;
    font-size: 12px;
  }
  body {
    padding: 0;
    font-size: 1rem;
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
