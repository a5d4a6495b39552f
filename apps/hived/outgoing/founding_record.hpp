#pragma once

#include <csignal>
#include <string>

#include "base/result.hpp"

namespace hive::outgoing {

/// The Helm chart's founding job; see deploy/kubernetes/hive/templates/founding.yaml. Waits until the StatefulSet
/// `release` has a ready pod, and then cancels the list of founders in the ConfigMap RELEASE-founded.
///
/// Uses the pod's service account, and fails outside a pod. Prints other failures and tries again, until one of
/// `stop_signals` arrives, which the caller has blocked.
result<void> record_founding(const std::string& release, const sigset_t& stop_signals);

}  // namespace hive::outgoing
