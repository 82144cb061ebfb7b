// A proxy for TCP, as HAProxy is one in front of a store: the members see only its address.
package main

import (
	"io"
	"net"
	"strings"
)

// Each argument is LISTEN=TARGET.
func init() {
	commands["proxy"] = func(routes []string) {
		for _, route := range routes {
			address, target, _ := strings.Cut(route, "=")
			go passOn(must(net.Listen("tcp", address)), target)
		}
		select {}
	}
}

func passOn(listener net.Listener, target string) {
	for {
		near := must(listener.Accept())
		go func() {
			defer near.Close()
			far, err := net.DialTimeout("tcp", target, callTimeout)
			if err != nil {
				return
			}
			go func() {
				defer far.Close()
				_, _ = io.Copy(far, near)
			}()
			_, _ = io.Copy(near, far)
		}()
	}
}
