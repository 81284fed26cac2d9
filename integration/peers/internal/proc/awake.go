package proc

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// AwakeVariable names the CPU that a process of this binary is to keep awake.
const AwakeVariable = "PUSHD_PEERS_AWAKE"

var spinners []*Process

// KeepAwake keeps every CPU from halting until stop is called, as the kernel's idle=poll does. A busy hypervisor takes
// milliseconds to resume a halted CPU, and a benchmark would count that as the latency of whichever server woke it.
func KeepAwake() (stop func(), err error) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return nil, err
	}
	stop = func() {
		for _, p := range spinners {
			p.End()
		}
	}
	for cpu := 0; len(spinners) < allowed.Count(); cpu++ {
		if !allowed.IsSet(cpu) {
			continue
		}
		p := &Process{Cmd: exec.Command(os.Args[0])}
		p.Cmd.Env, p.Cmd.Stderr = append(os.Environ(), fmt.Sprint(AwakeVariable, "=", cpu)), os.Stderr
		p.Cmd.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL} // a stopped process would not notice the end of its input
		if p.Stdin, err = p.Cmd.StdinPipe(); err == nil {
			err = p.Cmd.Start()
		}
		if err != nil {
			stop()
			return nil, err
		}
		spinners = append(spinners, p)
	}
	return stop, nil
}

// LetHalt suspends KeepAwake until resume is called.
func LetHalt() (resume func()) {
	send := func(signal os.Signal) {
		for _, p := range spinners {
			_ = p.Cmd.Process.Signal(signal) // it runs until TestMain returns
		}
	}
	send(unix.SIGSTOP)
	return func() { send(unix.SIGCONT) }
}

// Spin takes the time that nothing else wants on one CPU, until its standard input ends.
func Spin(name string) int {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	cpu, err := strconv.Atoi(name)
	if err == nil {
		err = becomeIdleOn(cpu)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "keeping CPU %s awake: %v\n", name, err)
		return 1
	}
	for {
		_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0) // it cannot fail
	}
}

// becomeIdleOn pins the calling goroutine to a CPU, with the lowest priority.
func becomeIdleOn(cpu int) error {
	runtime.LockOSThread()
	var only unix.CPUSet
	only.Set(cpu)
	if err := unix.SchedSetaffinity(0, &only); err != nil {
		return err
	}
	return unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_IDLE}, 0)
}
