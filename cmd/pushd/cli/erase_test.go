package cli

import "testing"

func TestEraseTrimsItsOffsets(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	mustPushd(t, "1\n2\n3\n", "publish", "--lines", "room")
	mustPushd(t, "", "erase", "room", "1\r", " 2")
	wantRun(t, "subscribe room --after earliest --count 3 --timeout 1m", exitOK, "{}\n{}\n3\n")
}
