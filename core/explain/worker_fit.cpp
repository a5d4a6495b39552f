#include "core/explain/worker_fit.hpp"

#include <algorithm>
#include <set>

#include "base/worker_features.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/records/signature_table.hpp"

namespace hive::core::views {
namespace {

constexpr std::size_t worker_names_max = 5;

std::string type_part(const std::string& type) { return "a handler for the type '" + type + "'"; }
std::string capability_part(const std::string& capability) { return "capability '" + capability + "'"; }
std::string label_part(const v1::Label& label) { return "label '" + label.key() + "=" + label.value() + "'"; }

constexpr const char* files_part = "support for files";
constexpr const char* scope_part = "a token or certificate whose scope includes this task";

std::string version_part(const std::string& version) { return "version '" + version + "'"; }
std::string level_part(std::uint32_t level) {
  return "journal level " + std::to_string(level) + " (an SDK of release 1.4.0 or later)";
}

std::string queue_part(const v1::Signature& signature) {
  return "queue '" + (signature.queue().empty() ? std::string{default_queue} : signature.queue()) + "'";
}

std::vector<std::string> parts_of(const v1::Signature& signature) {
  std::vector<std::string> parts{type_part(signature.type())};
  for (const auto& capability : signature.required_capabilities()) parts.push_back(capability_part(capability));
  for (const auto& label : signature.worker_selector()) parts.push_back(label_part(label));
  if (signature.needs_files()) parts.emplace_back(files_part);
  for (const std::string& name : signature.worker_features()) parts.push_back(describe_worker_feature(name));
  if (signature.journal_level() != 0) parts.push_back(level_part(signature.journal_level()));
  if (!signature.version().empty()) parts.push_back(version_part(signature.version()));
  parts.push_back(queue_part(signature));
  return parts;
}

void count_fitting(worker_fit& fit, const v1::Signature& signature, const v1::Worker& worker,
                   const worker_liveness& live) {
  std::string why;
  switch (worker.state()) {
    case v1::WORKER_STATE_ACTIVE:
      if (is_drained_for(worker, signature)) {
        ++fit.draining;
        why = "its " + version_part(worker.spec().version()) + " is draining";
      } else if (!live.is_connected) {
        ++fit.disconnected;
        why = "not connected";
      } else if (worker.spec().slots() == 0) {
        ++fit.without_slots;
        why = "has no slots";
      } else {
        ++fit.ready;
        fit.slots += worker.spec().slots();
        fit.slots_free += std::min(live.slots_free, worker.spec().slots());
      }
      break;
    case v1::WORKER_STATE_DRAINING:
      ++fit.draining;
      why = "draining";
      break;
    case v1::WORKER_STATE_LOST:
      ++fit.lost;
      why = "lost";
      break;
    default:
      ++fit.gone;
      break;
  }
  if (!why.empty() && fit.unavailable_names.size() < worker_names_max) {
    fit.unavailable_names.push_back("'" + worker.spec().name() + "' (" + why + ")");
  }
}

}  // namespace

std::vector<std::string> lacks(const v1::Signature& signature, const v1::WorkerSpec& worker) {
  std::vector<std::string> missing;
  const auto& types = worker.task_types();
  if (!types.empty() && std::find(types.begin(), types.end(), signature.type()) == types.end()) {
    missing.push_back(type_part(signature.type()));
  }
  for (const auto& capability : signature.required_capabilities()) {
    const auto& offered = worker.capabilities();
    if (std::find(offered.begin(), offered.end(), capability) == offered.end()) {
      missing.push_back(capability_part(capability));
    }
  }
  for (const auto& wanted : signature.worker_selector()) {
    const auto& labels = worker.labels();
    const bool is_there = std::any_of(labels.begin(), labels.end(), [&](const v1::Label& label) {
      return label.key() == wanted.key() && label.value() == wanted.value();
    });
    if (!is_there) missing.push_back(label_part(wanted));
  }
  if (signature.needs_files() && !worker.supports_files()) missing.emplace_back(files_part);
  for (const std::string& name : signature.worker_features()) {
    if (!has_worker_feature(worker, name)) missing.push_back(describe_worker_feature(name));
  }
  if (signature.journal_level() > worker.journal_level()) missing.push_back(level_part(signature.journal_level()));
  if (!signature.version().empty() && signature.version() != worker.version())
    missing.push_back(version_part(signature.version()));
  if (!serves(worker, signature)) missing.push_back(queue_part(signature));
  return missing;
}

worker_fit assess_workers(const table_reader& tables, const v1::Signature& signature,
                          const std::function<worker_liveness(worker_id)>& liveness) {
  worker_fit fit;
  const auto parts = parts_of(signature);
  std::set<std::string> unseen{parts.begin(), parts.end()};
  scan_records<v1::Worker>(tables, table::worker, [&](const v1::Worker& worker) {
    const bool is_present = worker.state() == v1::WORKER_STATE_ACTIVE || worker.state() == v1::WORKER_STATE_DRAINING;
    auto missing = lacks(signature, worker.spec());
    if (missing.empty() && !is_in_scope_of(worker, signature)) missing.emplace_back(scope_part);
    if (is_present) {
      ++fit.present;
      const std::set<std::string> missing_here{missing.begin(), missing.end()};
      for (auto part = unseen.begin(); part != unseen.end();) {
        part = missing_here.count(*part) == 0 ? unseen.erase(part) : std::next(part);
      }
    }
    if (missing.empty()) {
      count_fitting(fit, signature, worker, liveness ? liveness(worker_id{worker.id()}) : worker_liveness{});
    } else if (is_present && (fit.closest_name.empty() || missing.size() < fit.closest_lacks.size())) {
      fit.closest_name = worker.spec().name();
      fit.closest_lacks = std::move(missing);
    }
  });
  for (const auto& part : parts) {
    if (unseen.count(part) != 0) fit.missing_everywhere.push_back(part);
  }
  return fit;
}

std::string join_with_and(const std::vector<std::string>& parts) {
  std::string text;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (i > 0) text += i + 1 == parts.size() ? " and " : ", ";
    text += parts[i];
  }
  return text;
}

}  // namespace hive::core::views
