package main

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"
)

// dashboard is how the Ray dashboards answer, which the operator asks through the API server's proxy.
type dashboard struct {
	DelayMS           float64         `json:"delay_ms"`
	JobStatus         string          `json:"job_status"`
	ServeApplications json.RawMessage `json:"serve_applications"`         // the whole answer
	Hanging           *rule           `json:"hanging,omitempty"`          // a further delay for the dashboards that its path matches
	AnswersForPods    bool            `json:"answers_for_pods,omitempty"` // a RayService checks its head Pod's health this way
}

var throughProxyOf = regexp.MustCompile(`/(services|pods)/[^/]+/proxy(/.*)?$`)

// delay returns how long the dashboard at a path of the API server takes to answer.
func (d *dashboard) delay(path string) time.Duration {
	if d.Hanging != nil && d.Hanging.path.MatchString(path) {
		return milliseconds(d.DelayMS + d.Hanging.DelayMS)
	}
	return milliseconds(d.DelayMS)
}

// path returns the path on the dashboard, and whether the request is for one.
func (d *dashboard) path(path string) (string, bool) {
	found := throughProxyOf.FindStringSubmatch(path)
	if found == nil || found[1] == "pods" && !d.AnswersForPods {
		return "", false
	}
	return found[2], true
}

func (d *dashboard) serve(w http.ResponseWriter, r *http.Request, path string) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	// Paths count with or without a slash at the end.
	path = strings.TrimSuffix(path, "/") + "/"
	if path == "/api/serve/applications/" && r.Method == http.MethodGet {
		writeJSON(w, http.StatusOK, d.ServeApplications)
		return
	}
	job, ok := strings.CutPrefix(path, "/api/jobs/")
	if !ok {
		writeJSON(w, http.StatusOK, struct{}{})
		return
	}
	code, answer := d.job(r.Method, strings.TrimSuffix(job, "/"), body)
	writeJSON(w, code, answer)
}

// job answers for /api/jobs/<rest>.
func (d *dashboard) job(method, rest string, body []byte) (int, any) {
	id, action, _ := strings.Cut(rest, "/")
	switch {
	case method == http.MethodGet && id == "":
		return http.StatusOK, []string{}
	case method == http.MethodGet && action == "":
		return http.StatusOK, timedJob(id, d.JobStatus, time.Now())
	case method == http.MethodPost && id == "":
		return submit(body)
	case method == http.MethodPost && action == "stop", method == http.MethodDelete && id != "":
		return http.StatusOK, map[string]bool{"stopped": true}
	}
	return http.StatusOK, struct{}{}
}

// submit accepts a job and returns the id that the client gave it.
func submit(body []byte) (int, any) {
	var job struct {
		ID string `json:"submission_id"`
	}
	if err := json.Unmarshal(body, &job); err != nil {
		return http.StatusBadRequest, map[string]string{"error": err.Error()}
	}
	return http.StatusOK, map[string]string{"job_id": job.ID, "submission_id": job.ID}
}
