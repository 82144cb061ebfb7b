// The network between the hosts. Each host has a TUN device, and every packet passes this process,
// which delays or drops it as its link demands. That needs no netem, which some kernels lack.
package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

func init() { commands["router"] = route }

// What a link does to the packets in one direction.
type shape struct{ DelayMillis, JitterMillis, Loss, BitsPerSecond float64 }

type packet struct {
	bytes []byte
	due   time.Time
}

type link struct {
	name   string
	queue  chan packet
	freeAt time.Time
}

// A slow link drops what would wait longer than this for its turn.
const maxBacklog = 200 * time.Millisecond

var shapes atomic.Pointer[map[string]shape]

// route makes a device for each NAME=ADDRESS. Each line of its input has all shapes, by "FROM>TO".
func route(hosts []string) {
	shapes.Store(&map[string]shape{})
	devices, addresses := map[string]*os.File{}, map[string]netip.Addr{}
	for _, host := range hosts {
		name, address, _ := strings.Cut(host, "=")
		devices[name], addresses[name] = openDevice(name), netip.MustParseAddr(address)
	}
	for from, device := range devices {
		links := map[netip.Addr]*link{}
		for to, address := range addresses {
			links[address] = &link{name: from + ">" + to, queue: make(chan packet, 4096)}
			go links[address].deliver(devices[to])
		}
		go forward(device, links)
	}
	fmt.Println("ready")
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var next map[string]shape
		check(input.Decode(&next))
		shapes.Store(&next)
	}
}

func openDevice(name string) *os.File {
	descriptor := must(unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK, 0))
	request := must(unix.NewIfreq(name))
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	check(unix.IoctlIfreq(descriptor, unix.TUNSETIFF, request))
	return os.NewFile(uintptr(descriptor), name)
}

func forward(device *os.File, links map[netip.Addr]*link) {
	buffer := make([]byte, 65536)
	for {
		bytes := buffer[:must(device.Read(buffer))]
		if isIPv4 := bytes[0]>>4 == 4; isIPv4 {
			if link := links[netip.AddrFrom4([4]byte(bytes[16:20]))]; link != nil {
				link.send(bytes)
			}
		}
	}
}

func (l *link) send(bytes []byte) {
	shape, leaves := (*shapes.Load())[l.name], time.Now()
	if rand.Float64() < shape.Loss {
		return
	}
	if shape.BitsPerSecond > 0 {
		backlog := max(0, l.freeAt.Sub(leaves))
		if backlog > maxBacklog {
			return
		}
		leaves = leaves.Add(backlog + millis(float64(len(bytes))*8000/shape.BitsPerSecond))
		l.freeAt = leaves
	}
	delay := millis(shape.DelayMillis + rand.Float64()*shape.JitterMillis)
	select {
	case l.queue <- packet{slices.Clone(bytes), leaves.Add(delay)}:
	default:
	}
}

func (l *link) deliver(device *os.File) {
	for packet := range l.queue {
		time.Sleep(time.Until(packet.due))
		// A device that is not up yet loses the packet.
		_, _ = device.Write(packet.bytes)
	}
}

func millis(count float64) time.Duration { return time.Duration(count * float64(time.Millisecond)) }
