#pragma once

#include <string>
#include <string_view>

#include "base/resources.hpp"
#include "base/worker_features.hpp"

/// NVIDIA's MIG slices. A CUDA process can use only one, and no card beside it. See
/// docs/operate/resources-and-scaling.md.
namespace hive {

inline bool is_mig_slice(std::string_view item) { return item.starts_with("MIG-"); }

/// `all` is not among these requests, because it names the whole pool.
inline bool asks_for_several_gpus(const resource_need& need) {
  return need.amount > whole_resource && !need.is_all && need.name == "gpus";
}

/// As the last of a resource_book's pools, it keeps MIG slices from requests for several GPUs. No worker can offer a
/// pool of this name.
inline constexpr std::string_view lone_slices_mark = "#slices";

/// The pools for the worker's resource_book.
inline label_pairs booked_pools(const v1::WorkerSpec& worker) {
  label_pairs pools = worker.resources();
  if (has_worker_feature(worker, worker_feature::lone_mig_slices)) pools.Add()->set_key(std::string{lone_slices_mark});
  return pools;
}

}  // namespace hive
