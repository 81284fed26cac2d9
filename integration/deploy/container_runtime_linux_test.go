//go:build ci

package deploy

import (
	"bytes"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
)

// image is what a Dockerfile makes: a root file system, and how a container of it runs.
type image struct {
	t                           *testing.T
	root                        string
	user                        syscall.Credential
	dir                         string
	env                         map[string]string
	entrypoint, command, health []string
}

// buildImage does what `docker build` does with the printed Dockerfile. The stage that compiles runs on this machine; its
// `go build` gives the tests' own binary.
func buildImage(t *testing.T) *image {
	t.Helper()
	i := &image{t: t, root: filepath.Join(t.TempDir(), "image"), env: map[string]string{}}
	i.must(os.Mkdir(i.root, 0o755))
	build := t.TempDir()
	final := false
	for line := range strings.Lines(harness.Printed(t, "generate", "docker")) {
		instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case instruction == "" || instruction == "#" || instruction == "EXPOSE" || instruction == "STOPSIGNAL" && rest == "SIGTERM":
		case instruction == "FROM":
			final = rest == "scratch"
		case instruction == "RUN" && !final && strings.Contains(rest, "go build"):
			i.compile(build, rest)
		case !final:
		default:
			i.apply(instruction, rest, build)
		}
	}
	return i
}

func (i *image) must(err error) {
	i.t.Helper()
	if err != nil {
		i.t.Fatal(err)
	}
}

// compile runs a command of the first stage, with all that it writes below dir.
func (i *image) compile(dir, command string) {
	i.t.Helper()
	tools := i.t.TempDir()
	i.must(os.WriteFile(filepath.Join(tools, "go"), []byte("#!/bin/sh\nwhile [ \"$1\" != -o ]; do shift; done\nexec cp "+staticBinary(i.t)+" \"$2\"\n"), 0o755))
	cmd := exec.Command("sh", "-c", strings.NewReplacer("/image", dir+"/image", "/data", dir+"/data").Replace(command))
	cmd.Env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		i.t.Fatalf("RUN %s: %v\n%s", command, err, out)
	}
	authorities := filepath.Join(dir, "etc/ssl/certs/ca-certificates.crt") // which the compiler's image has
	i.must(errors.Join(os.MkdirAll(filepath.Dir(authorities), 0o755), os.WriteFile(authorities, nil, 0o644)))
}

// staticBinary is the tests' pushd, or one without libc if that has it.
func staticBinary(t *testing.T) string {
	t.Helper()
	f, err := elf.Open(harness.Binary)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if libs, err := f.ImportedLibraries(); err == nil && len(libs) == 0 {
		return harness.Binary
	}
	path := filepath.Join(t.TempDir(), "pushd")
	cmd := exec.Command("go", "build", "-o", path, "../../cmd/pushd")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return path
}

// apply is an instruction of the last stage.
func (i *image) apply(instruction, rest, build string) {
	i.t.Helper()
	words := strings.Fields(rest)
	switch instruction {
	case "COPY":
		var owner string
		for ; strings.HasPrefix(words[0], "--"); words = words[1:] {
			if chown, ok := strings.CutPrefix(words[0], "--chown="); ok {
				owner = chown
			}
		}
		i.copy(filepath.Join(build, words[0]), filepath.Join(i.root, words[1]), owner)
	case "USER":
		i.user = credentialOf(i.t, rest)
	case "WORKDIR":
		i.dir = rest
	case "VOLUME": // has to be there, for its owner
		_, err := os.Stat(filepath.Join(i.root, rest))
		i.must(err)
	case "ENV":
		for _, word := range words {
			name, value, _ := strings.Cut(word, "=")
			i.env[name] = value
		}
	case "HEALTHCHECK":
		_, rest, _ = strings.Cut(rest, "CMD ")
		i.must(json.Unmarshal([]byte(rest), &i.health))
	case "ENTRYPOINT":
		i.must(json.Unmarshal([]byte(rest), &i.entrypoint))
	case "CMD":
		i.must(json.Unmarshal([]byte(rest), &i.command))
	default:
		i.t.Fatalf("the test does not know what %s does", instruction)
	}
}

// copy copies a file, or what is in a folder, as COPY does. --chown counts for the new folder, too.
func (i *image) copy(from, to, owner string) {
	i.t.Helper()
	made := filepath.Dir(to)
	if info, err := os.Stat(from); err == nil && info.IsDir() {
		from, made = from+"/.", to
	}
	i.must(os.MkdirAll(made, 0o755))
	if out, err := exec.Command("cp", "-R", "-P", from, to).CombinedOutput(); err != nil {
		i.t.Fatalf("COPY: %v\n%s", err, out)
	}
	if owner != "" {
		user := credentialOf(i.t, owner)
		i.must(os.Chown(to, int(user.Uid), int(user.Gid)))
	}
}

func credentialOf(t *testing.T, text string) (c syscall.Credential) {
	t.Helper()
	user, group, ok := strings.Cut(text, ":")
	uid, err := strconv.ParseUint(user, 10, 32)
	gid, err2 := strconv.ParseUint(group, 10, 32)
	if !ok || err != nil || err2 != nil {
		t.Fatalf("%q is not UID:GID, and an empty image knows no names", text)
	}
	return syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

// container runs processes in a copy of an image, on a host of its own. The args of its process stand in place of CMD.
type container struct {
	*harness.Process
	image   *image
	host    *netns.Host
	sandbox netns.Sandbox
}

// newContainer makes a container. env is added to the image's.
func (i *image) newContainer(name string, host *netns.Host, args []string, env map[string]string) *container {
	i.t.Helper()
	own := *i
	own.root, own.env = filepath.Join(i.t.TempDir(), name), maps.Clone(i.env)
	maps.Copy(own.env, env)
	if out, err := exec.Command("cp", "-a", i.root, own.root).CombinedOutput(); err != nil {
		i.t.Fatalf("cp: %v\n%s", err, out)
	}
	if args == nil {
		args = i.command
	}
	c := &container{&harness.Process{T: i.t, Name: name, Args: args, Client: fmt.Sprint(host.Client, ":7340")}, &own, host, netns.Sandbox{Umask: 0o022}}
	c.Run = func(cmd *exec.Cmd) error { return host.StartIn(c.sandbox, cmd) }
	i.t.Cleanup(c.End)
	return c
}

// place puts a file into the image, as an engine mounts secrets.
func (i *image) place(path, text string) {
	i.t.Helper()
	at := filepath.Join(i.root, path)
	i.must(errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(text), 0o644)))
}

// exec is `docker exec`: a command in the container, found by the image's PATH.
func (c *container) exec(args ...string) *exec.Cmd {
	c.T.Helper()
	for dir := range strings.SplitSeq(c.image.env["PATH"], ":") {
		if _, err := os.Stat(filepath.Join(c.image.root, dir, args[0])); err != nil {
			continue
		}
		cmd := &exec.Cmd{Path: filepath.Join(dir, args[0]), Args: args, Dir: c.image.dir, SysProcAttr: &syscall.SysProcAttr{Chroot: c.image.root, Credential: &c.image.user}}
		for name, value := range c.image.env {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		return cmd
	}
	c.T.Fatalf("the image has no %s", args[0])
	return nil
}

// up starts what the container is for.
func (c *container) up() {
	c.T.Helper()
	c.Cmd, c.Stderr = c.exec(slices.Concat(c.image.entrypoint, c.Args)...), &harness.TailBuffer{}
	c.Cmd.Stderr = c.Stderr
	c.Launch()
}

// waitHealthy waits until the image's health check succeeds.
func (c *container) waitHealthy() {
	c.T.Helper()
	c.Wait("the health check", func() error { return c.tryExec("", c.image.health...) })
}

// tryExec runs a command in the container. An error includes its output.
func (c *container) tryExec(stdin string, args ...string) error {
	cmd := c.exec(args...)
	var out bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &out
	err := c.host.Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, &out)
	}
	return nil
}

func (c *container) mustExec(stdin string, args ...string) {
	c.T.Helper()
	c.image.must(c.tryExec(stdin, args...))
}

// port returns a view of the node whose requests go to another port, without credentials.
func (c *container) port(number string) *harness.Process {
	return &harness.Process{T: c.T, Name: c.Name, Client: c.host.Client.String() + ":" + number}
}
