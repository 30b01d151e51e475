/** The screen is small, so that its text is legible in a thumbnail. */
export const WIDTH = 384
export const HEIGHT = 216

const MARGIN = 12
const LINE_HEIGHT = 16
const GLYPH_WIDTH = 8
const GLYPH_HEIGHT = 13
const COLUMNS = (WIDTH - 2 * MARGIN) / GLYPH_WIDTH
const BANNER_TOP = HEIGHT - 23
const COLOR = {text: 0xd0d4d8, banner: 0x26323f, bannerText: 0xf0c060}

/** The printable ASCII characters of X11's public domain font 8x13B, with one byte per row of pixels. */
const FONT = Buffer.from(
  `
  AAAAAAAAAAAAAAAAAAAYGBgYGBgYABgYAAAAbGxsbAAAAAAAAAAAAABsbP7+bP7+bGwAAAAQfNbQ8HweFtZ8EAAA5qbsGBgwMG7KzgAAAAAAAHjM
  zHjOzH4AAAAYGBgYAAAAAAAAAAAADBgwMGBgYDAwGAwAAGAwGBgMDAwYGDBgAAAAABAQ/jg4bEQAAAAAAAAYGH5+GBgAAAAAAAAAAAAAADwcHBgw
  AAAAAAAAAH4AAAAAAAAAAAAAAAAAABg8GAAAAAIGBgwYMGDAwIAAAAA4bMbGxsbGxmw4AAAAGDh4GBgYGBgYfgAAAHzGxgYMGDBgwP4AAAD+BgwY
  PAYGBsZ8AAAADBw8bMzM/gwMDAAAAP7AwPzmBgYGxnwAAAA8YMDA/ObGxuZ8AAAA/gYGDBgYMDAwMAAAAHzGxsZ8xsbGxnwAAAB8zsbGzn4GBgx4
  AAAAAAAYPBgAABg8GAAAAAAAGDwYADwcHBgwAAAABgwYMGAwGAwGAAAAAAAAAH4AAH4AAAAAAABgMBgMBgwYMGAAAAB8xsYGDBgYABgYAAAAAHz+
  zt7S0t7gfgAAADh8xsbG/sbGxsYAAAD8ZmZmfGZmZmb8AAAAfObGwMDAwMbmfAAAAPxmZmZmZmZmZvwAAAD+wMDA+MDAwMD+AAAA/sDAwPjAwMDA
  wAAAAHzGxsDAwM7GxnwAAADGxsbG/sbGxsbGAAAAPBgYGBgYGBgYPAAAAA4GBgYGBgbGxnwAAADGxszY8PDYzMbGAAAAwMDAwMDAwMDC/gAAAMbG
  7v7WxsbGxsYAAADGxubm9t7OzsbGAAAAfMbGxsbGxsbGfAAAAPzGxsbG/MDAwMAAAAB8xsbGxsbGxt58BgAA/MbGxvz4zMzGxgAAAHzGxsB8BgbG
  xnwAAAB+GBgYGBgYGBgYAAAAxsbGxsbGxsbGfAAAAMbGxsZEbGw4OBAAAADGxsbGxsbW1v5sAAAAxsZsbDg4bGzGxgAAAGZmZjw8GBgYGBgAAAD+
  BgYMGDBgwMD+AAAAfGBgYGBgYGBgYHwAAIDAwGAwGAwGBgIAAAB8DAwMDAwMDAwMfAAAEDhsxgAAAAAAAAAAAAAAAAAAAAAAAAD+AAAwGAwAAAAA
  AAAAAAAAAAAAfAZ+xsbOdgAAAMDAwNzmxsbG5twAAAAAAAB85sDAwOZ8AAAABgYGds7GxsbOdgAAAAAAAHzGxv7AxnwAAAA8ZmBgYPxgYGBgAAAA
  AAAAfszMzHjwfMZ8AMDAwNzmxsbGxsYAAAAAGBgAOBgYGBg8AAAAAAYGAA4GBgYGxsZ8AMDAwMzY8PDYzMYAAAA4GBgYGBgYGBg8AAAAAAAAbP7W
  1sbGxgAAAAAAANzmxsbGxsYAAAAAAAB8xsbGxsZ8AAAAAAAA3ObGxsbm3MDAAAAAAHbOxsbGznYGBgAAAADc5sDAwMDAAAAAAAAAfMZgOAzGfAAA
  AGBgYGD8YGBgZjwAAAAAAADGxsbGxs52AAAAAAAAxsbGxmxsOAAAAAAAAMbGxtbW/mwAAAAAAADGxmw4bMbGAAAAAAAAxsbGxs52BsZ8AAAAAP4M
  GDBgwP4AAAAeMDAwGHAYMDAwHgAAGBgYGBgYGBgYGAAAAHgMDAwYDhgMDAx4AAAAcv6cAAAAAAAAAAA=`,
  'base64',
)

/**
 * Draws up to 11 lines above a banner that marks the screen as simulated. Long lines are cut off.
 * @returns four bytes per pixel: blue, green, red and padding
 */
export function drawText(lines: readonly string[]): Buffer {
  const pixels = Buffer.alloc(WIDTH * HEIGHT * 4)
  for (const [row, line] of lines.entries()) drawLine(pixels, line, MARGIN + row * LINE_HEIGHT, COLOR.text)

  for (let index = BANNER_TOP * WIDTH; index < WIDTH * HEIGHT; index++) pixels.writeUInt32LE(COLOR.banner, index * 4)

  drawLine(pixels, 'Simulated screen - homelab simulator', BANNER_TOP + 5, COLOR.bannerText)
  return pixels
}

function drawLine(pixels: Buffer, line: string, top: number, color: number): void {
  const codes = Buffer.from(line.replaceAll(/[^ -~]/g, '?').slice(0, COLUMNS))
  for (const [column, code] of codes.entries()) {
    const left = MARGIN + column * GLYPH_WIDTH
    for (let y = 0; y < GLYPH_HEIGHT; y++) {
      const bits = FONT[(code - 0x20) * GLYPH_HEIGHT + y]!
      for (let x = 0; x < GLYPH_WIDTH; x++) {
        if (bits & (0x80 >> x)) pixels.writeUInt32LE(color, ((top + y) * WIDTH + left + x) * 4)
      }
    }
  }
}
