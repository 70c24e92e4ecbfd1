package main

import (
	"regexp"
	"strconv"
	"sync"
	"time"
)

var (
	timedID   = regexp.MustCompile(`-(SUCCEEDED|FAILED)-after-(\d+)$`)
	jobStarts sync.Map // by id: when the job was first asked for
)

// jobDetails is what a dashboard knows of a job.
type jobDetails struct {
	Type         string   `json:"type"`
	JobID        string   `json:"job_id"`
	SubmissionID string   `json:"submission_id"`
	Status       string   `json:"status"`
	Entrypoint   string   `json:"entrypoint"`
	Message      string   `json:"message"`
	StartTime    int      `json:"start_time"`
	EndTime      int      `json:"end_time"` // 0: has not ended
	Metadata     struct{} `json:"metadata"`
	RuntimeEnv   struct{} `json:"runtime_env"`
}

// newJobDetails gives fixed times: ones that move would make the operator write a new status after each question.
func newJobDetails(id, status string) jobDetails {
	job := jobDetails{
		Type:         "SUBMISSION",
		JobID:        "01000000",
		SubmissionID: id,
		Status:       status,
		Entrypoint:   "true",
		StartTime:    1000,
	}
	switch status {
	case "SUCCEEDED", "FAILED", "STOPPED":
		job.EndTime = 2000
	}
	return job
}

// timedJob lets a job with an id such as train-FAILED-after-90 end so, 90 s after it was first asked for. Other jobs
// have the usual status.
func timedJob(id, usual string, now time.Time) jobDetails {
	found := timedID.FindStringSubmatch(id)
	if found == nil {
		return newJobDetails(id, usual)
	}
	stored, _ := jobStarts.LoadOrStore(id, now)
	start := stored.(time.Time)
	seconds, _ := strconv.Atoi(found[2])
	end := start.Add(time.Duration(seconds) * time.Second)
	job := newJobDetails(id, "RUNNING")
	job.StartTime = int(start.UnixMilli())
	if now.After(end) {
		job.Status, job.EndTime = found[1], int(end.UnixMilli())
	}
	return job
}
