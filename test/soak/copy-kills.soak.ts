import fs from 'node:fs'
import {expect} from 'chai'
import {copyKills, ROUTES, type CopyRoute} from '../helpers/backup/copy-kills.js'
import {CopyLab} from '../helpers/backup/copy-lab.js'
import {selfSigned} from '../helpers/network/certificate.js'
import {S3Server} from '../helpers/network/s3-server.js'
import {dice} from '../helpers/placement/random-clusters.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(25)
/** One in five interruptions cuts the connection. Several destinations wait concurrently for the server to time out. */
const CUTS = Math.ceil(ROUNDS / 5)
const AT_ONCE = 5
const KILLS = Math.ceil((ROUNDS - CUTS) / ROUTES.length)
/** The packs in transit are lost. Starting each copy over would resend 0.4 to 0.7 of it on average. */
const MAX_RESENT = 0.25

async function interrupt(route: CopyRoute, trial: {kills: number; cuts: number}, offset: number) {
  const certificate = await selfSigned('localhost')
  const s3 = await S3Server.start(certificate)
  const lab = new CopyLab(s3, certificate)
  try {
    return await copyKills(lab, {
      route,
      ...trial,
      mebibytes: route === 'files to a folder' ? 4 : 24,
      random: dice(SEED + offset),
    })
  } finally {
    await s3.stop()
    fs.rmSync(lab.home, {recursive: true, maxRetries: 10})
  }
}

function expectWhole(results: readonly Awaited<ReturnType<typeof interrupt>>[]): void {
  expect(results.flatMap(({broken}) => broken)).to.deep.equal([])
  const resent = results.flatMap((result) => result.resent)
  expect(resent.reduce((sum, share) => sum + share, 0) / resent.length).to.be.lessThan(MAX_RESENT)
}

describe(`copies that are interrupted ${ROUNDS} times (SOAK_SEED=${SEED})`, () => {
  for (const [index, route] of ROUTES.entries()) {
    it(`copies from ${route} complete despite ${KILLS} kills`, async () => {
      expectWhole([await interrupt(route, {kills: KILLS, cuts: 0}, index)])
    })
  }

  it(`copies complete despite ${CUTS} dropped connections`, async () => {
    const places = Array.from({length: AT_ONCE}, (_, at) =>
      interrupt(ROUTES[1 + (at % 2)]!, {kills: 0, cuts: Math.ceil(CUTS / AT_ONCE)}, 100 + at),
    )
    expectWhole(await Promise.all(places))
  })
})
