// Runs govmomi's vSphere simulator on the loopback interface until standard input closes.
// It adds what a real host has and the simulator lacks: autostart, and sessions and faults for file downloads.
package main

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"
)

type HostAutoStartManager struct {
	mo.HostAutoStartManager
}

func (m *HostAutoStartManager) ReconfigureAutostart(req *types.ReconfigureAutostart) soap.HasFault {
	for _, entry := range req.Spec.PowerInfo {
		isSame := func(old types.AutoStartPowerInfo) bool { return old.Key == entry.Key }
		m.Config.PowerInfo = append(slices.DeleteFunc(m.Config.PowerInfo, isSame), entry)
	}
	return &methods.ReconfigureAutostartBody{Res: &types.ReconfigureAutostartResponse{}}
}

// Breaks the connection in the middle of the first write.
type cutWriter struct{ http.ResponseWriter }

func (w cutWriter) Write(data []byte) (int, error) {
	w.ResponseWriter.Write(data[:len(data)/2])
	w.ResponseWriter.(http.Flusher).Flush()
	panic(http.ErrAbortHandler)
}

func main() {
	vcenter := flag.Bool("vcenter", false, "simulate vCenter with a cluster")
	password := flag.String("password", "", "password of root")
	flag.Parse()
	model := simulator.ESX()
	if *vcenter {
		model = simulator.VPX()
		model.Host, model.ClusterHost = 0, 1
	}
	model.Machine, model.Datastore = 0, 2
	if err := model.Create(); err != nil {
		log.Fatal(err)
	}
	defer model.Remove()
	service := model.Service
	objects := service.Context.Map

	autostart := &HostAutoStartManager{}
	autostart.Self = *objects.Any("HostSystem").(*simulator.HostSystem).ConfigManager.AutoStartManager
	autostart.Config.Defaults = &types.AutoStartDefaults{Enabled: types.NewBool(true)}
	objects.Put(autostart)

	calls, err := os.Create(filepath.Join(os.TempDir(), "calls"))
	if err != nil {
		log.Fatal(err)
	}
	objects.Handler = func(_ *simulator.Context, method *simulator.Method) (mo.Reference, types.BaseMethodFault) {
		calls.WriteString(method.Name + "\n")
		return nil, nil
	}

	folders := map[string]string{}
	for _, entity := range objects.All("Datastore") {
		folders[entity.(*simulator.Datastore).Name] = entity.(*simulator.Datastore).Summary.Url
	}
	service.ServeMux = http.NewServeMux()
	service.ServeMux.HandleFunc("GET /folder/", func(w http.ResponseWriter, r *http.Request) {
		file := filepath.Join(folders[r.URL.Query().Get("dsName")], strings.TrimPrefix(r.URL.Path, "/folder/"))
		_, noSession := r.Cookie(soap.SessionCookieName)
		_, noLock := os.Stat(file + ".locked")
		switch {
		case noSession != nil || os.Remove(file+".expired") == nil:
			w.WriteHeader(http.StatusUnauthorized)
		case noLock == nil:
			w.WriteHeader(http.StatusInternalServerError)
		case os.Remove(file+".busy") == nil:
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.Method == http.MethodGet && os.Remove(file+".cut") == nil:
			service.ServeDatastore(cutWriter{w}, r)
		default:
			service.ServeDatastore(w, r)
		}
	})

	service.TLS = new(tls.Config)
	service.Listen = &url.URL{Host: "127.0.0.1:0", User: url.UserPassword("root", *password)}
	server := service.NewServer()
	json.NewEncoder(os.Stdout).Encode(map[string]any{
		"port":        server.URL.Port(),
		"certificate": server.Certificate().Raw,
		"folders":     folders,
		"vmFolder":    objects.Any("Datacenter").(*simulator.Datacenter).VmFolder.Value,
		"pool":        objects.Any("ResourcePool").Reference().Value,
	})
	io.Copy(io.Discard, os.Stdin)
}
