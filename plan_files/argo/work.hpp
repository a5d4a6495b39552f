#pragma once

#include <string>

#include "hive/v1/plan.pb.h"
#include "plan_files/argo/fields.hpp"
#include "plan_files/argo/scope.hpp"

namespace hive::plan_files {

/// What templates say together, and what they leave to the workflow.
struct argo_defaults {
  argo_map spec;
  argo_map templates;  // templateDefaults

  /// A setting of a template, else the one for all.
  [[nodiscard]] std::optional<field> find(const argo_map& from, const char* key) const;
};

/// A value that a ConfigMap or a Secret has in the cluster becomes a parameter of the plan, whose name is answered.
std::string add_outside_parameter(const field& reference, bool is_secret, v1::PlanDocument& head);

/// The command of a container or script template as a process. False if there is none that could be run.
bool read_argo_command(const argo_map& from, const argo_scope& scope, argo_findings& findings, v1::PlanDocument& head,
                       v1::PlanStepSpec& step);

/// Makes a process run as under Argo, which pastes values into code, and lets a shell go on after an error.
std::string with_argo_code(const std::string& payload);

/// An HTTP template as a call of curl.
void read_argo_request(const argo_map& from, const argo_scope& scope, argo_findings& findings, v1::PlanStepSpec& step);

/// Retries, time limits, and the labels of the workers.
void read_argo_settings(const argo_map& from, const argo_defaults& defaults, const argo_scope& scope,
                        argo_findings& findings, v1::PlanStepSpec& step);

/// A suspend template: a wait for some time, or for a person.
void read_argo_suspend(const argo_map& from, const argo_scope& scope, argo_findings& findings, v1::PlanStepSpec& step);

}  // namespace hive::plan_files
