// Runs VMware's simulator as one ESXi host over plain HTTP, prints its address, and ends when stdin closes.
// The proxy in front of it adds TLS. The datastores are folders in TMPDIR.
package main

import (
	"fmt"
	"io"
	"log"
	"net/url"
	"os"

	"github.com/vmware/govmomi/simulator"
)

func main() {
	user, password := os.Getenv("ESXI_USER"), os.Getenv("ESXI_PASSWORD")

	model := simulator.ESX()
	model.Machine = 0
	model.Datastore = 2
	defer model.Remove()
	if err := model.Create(); err != nil {
		log.Fatal(err)
	}

	model.Service.Listen = &url.URL{Host: "127.0.0.1:0", User: url.UserPassword(user, password)}
	server := model.Service.NewServer()
	defer server.Close()

	fmt.Println(server.URL.Host)
	_, _ = io.Copy(io.Discard, os.Stdin)
}
