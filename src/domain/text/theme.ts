/**
 * The colors, type and tables of the dashboard and of the backup test report, as CSS. Only the dashboard embeds the font
 * Plex.
 */
export const THEME_STYLE = `
:root {
  color-scheme: light dark;
  --page: light-dark(#f7f8fa, #14171c);
  --surface: light-dark(#fff, #1b1f26);
  --ink: light-dark(#1c2128, #e6e9ee);
  --muted: light-dark(#59636e, #9aa4b1);
  --line: light-dark(#e1e5ea, #2c323b);
  --accent: light-dark(#1f6f5c, #7fd4bd);
  --accent-soft: light-dark(#1f6f5c1a, #7fd4bd1f);
  --on-accent: light-dark(#fff, #0c211b);
  --good: light-dark(#1a7f4e, #58c78c);
  --bad: light-dark(#c2261c, #ff8a80);
  --warn: light-dark(#9a5b00, #f0b552);
  --on-bad: light-dark(#fff, #2b0b08);
  --busy: light-dark(#2461b8, #8ab8ff);
  font:
    100%/1.5 Plex,
    system-ui,
    sans-serif;
  font-variant-numeric: tabular-nums;
  background: var(--page);
  color: var(--ink);
  accent-color: var(--accent);
}

* {
  box-sizing: border-box;
}

body {
  max-width: 68rem;
  margin: 0 auto;
  padding: 0 clamp(1rem, 4vw, 2rem) 4rem;
}

/* Users choose the names of services, and a name can be longer than a line. */
main {
  overflow-wrap: anywhere;
}

a {
  color: inherit;
  text-decoration-color: color-mix(in oklab, currentcolor 35%, transparent);
  text-underline-offset: 0.2em;
}

a:hover {
  text-decoration-color: currentcolor;
}

h1 {
  margin: 0 0 1.5rem;
  font-size: clamp(1.5rem, 1.2rem + 1.5vw, 2.125rem);
  line-height: 1.2;
  letter-spacing: -0.025em;
  text-wrap: balance;
}

h2 {
  margin: 0;
  font-size: 1.125rem;
  letter-spacing: -0.01em;
}

small,
.quiet {
  color: var(--muted);
}

small {
  font-size: 0.8125rem;
}

code {
  font:
    0.8125rem/1.5 ui-monospace,
    'Cascadia Code',
    Menlo,
    Consolas,
    monospace;
  overflow-wrap: anywhere;
}

/* overflow-wrap: anywhere lets a column shrink to one letter, so only the cells with long text enable it. */
table {
  width: 100%;
  border-collapse: collapse;
  overflow-wrap: normal;
}

th,
td {
  padding: 0.625rem 1.25rem 0.625rem 0;
  border-bottom: 1px solid var(--line);
  text-align: left;
  vertical-align: baseline;
}

th:last-child,
td:last-child {
  padding-right: 0;
}

thead th {
  color: var(--muted);
  font-size: 0.8125rem;
  font-weight: 400;
}

tbody th {
  font-weight: 600;
}
`
