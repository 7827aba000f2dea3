/**
 * The function of the experiment. It sleeps for the `busyMs` of the query, and responds with the time that it
 * really took.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Packaged } from '../../../src/packaging/packaged.ts';
import { demandPrograms } from '../../lib/programs.ts';
import { packagedBy, type Release } from '../../lib/releases.ts';
import { goImageIn } from '../../start/subjects.ts';

const GO_SERVER = `package main

import (
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"
)

func main() {
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		busyMs, _ := strconv.Atoi(r.URL.Query().Get("busyMs"))
		time.Sleep(time.Duration(busyMs) * time.Millisecond)
		fmt.Fprint(w, time.Since(began).Seconds()*1000)
	})
	panic(http.ListenAndServe(":"+os.Getenv("PORT"), nil))
}
`;

const HANDLER = `export default async (request) => {
  const beganMs = performance.now();
  await new Promise((resolve) => setTimeout(resolve, Number(new URL(request.url).searchParams.get('busyMs'))));
  return new Response(String(performance.now() - beganMs));
};`;

export function sleepingImageIn(directory: string): Promise<Packaged> {
  demandPrograms('go', 'skopeo', 'umoci');
  return goImageIn(directory, GO_SERVER);
}

export function sleepingHandlerIn(directory: string, release: Release): Promise<Packaged> {
  const path = join(directory, 'sleeper.mjs');
  writeFileSync(path, HANDLER);
  return packagedBy(release, path);
}
