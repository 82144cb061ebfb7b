// Withholds the processor from a process, by stopping it.
package main

import (
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

func init() { commands["hold"] = hold }

// The period of a container's limit: unused time is saved for no longer.
const limitPeriod = 100 * time.Millisecond

// hold limits and stalls a process until that ends. One loop does both, since either would undo the
// other's signals. Arguments: the process, its cores, how long a stall lasts, how long it runs between two,
// and when the first begins, on the day's clock.
func hold(args []string) {
	pid, cores := must(strconv.Atoi(args[0])), must(strconv.ParseFloat(args[1], 64))
	stall, cycle := duration(args[2]), duration(args[2])+duration(args[3])
	looked := time.Now()
	firstStall := looked.Add(duration(args[4]) - millis(now()))
	var credit, usedBefore time.Duration
	for isStopped := false; ; time.Sleep(5 * time.Millisecond) {
		var clock unix.Timespec
		// The clock of the process's processor time, as clock_getcpuclockid makes it.
		if unix.ClockGettime(int32(^pid<<3|2), &clock) != nil {
			return
		}
		used, present := time.Duration(clock.Nano()), time.Now()
		if usedBefore > 0 {
			credit += time.Duration(cores*float64(present.Sub(looked))) - (used - usedBefore)
			credit = min(credit, time.Duration(cores*float64(limitPeriod)))
		}
		usedBefore, looked = used, present
		stops := credit < 0 || present.After(firstStall) && present.Sub(firstStall)%cycle < stall
		if stops != isStopped {
			// A process that has just ended needs no signal.
			_ = unix.Kill(pid, map[bool]unix.Signal{true: unix.SIGSTOP, false: unix.SIGCONT}[stops])
			isStopped = stops
		}
	}
}
