//! One worker of a run, over a cluster or in memory.

use pyo3::{prelude::*, types::PyTuple};
use silhouette_graph::{
    AlgorithmError, Exchange, ExchangeError, Local, Neighbours, Partition as Graph, Private as Release, Sensitivity,
    algorithms,
};

use super::{
    Numbers,
    partition::{ExactEpsilon, Partition},
};
use crate::{
    calls::{Progress, Started, start},
    client::Client,
};

/// A worker's access to a run.
#[pyclass(frozen, module = "silhouette_client._native")]
pub(crate) struct Run(Joined);

/// Values that may be published.
#[pyclass(frozen, module = "silhouette_client._native")]
pub(crate) struct Private(Release);

#[derive(Clone)]
enum Joined {
    Cluster(silhouette_graph::Run),
    Memory(Local),
}

impl Exchange for Joined {
    fn name(&self) -> &str {
        match self {
            Self::Cluster(run) => run.name(),
            Self::Memory(run) => run.name(),
        }
    }

    async fn publish(&self, graph: &Graph, values: Release) -> Result<(), ExchangeError> {
        match self {
            Self::Cluster(run) => run.publish(graph, values).await,
            Self::Memory(run) => run.publish(graph, values).await,
        }
    }

    async fn all(&self, graph: &Graph, round: &str) -> Result<Vec<i64>, ExchangeError> {
        match self {
            Self::Cluster(run) => run.all(graph, round).await,
            Self::Memory(run) => run.all(graph, round).await,
        }
    }

    async fn neighbours(&self, graph: &Graph, round: &str) -> Result<Neighbours, ExchangeError> {
        match self {
            Self::Cluster(run) => run.neighbours(graph, round).await,
            Self::Memory(run) => run.neighbours(graph, round).await,
        }
    }
}

/// A result that Python gets as a class of `silhouette_graph.results`, with these arguments.
struct Instance<A>(&'static str, A);

impl<'py, A> IntoPyObject<'py> for Instance<A>
where
    A: IntoPyObject<'py, Target = PyTuple, Output = Bound<'py, PyTuple>, Error = PyErr>,
{
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        py.import("silhouette_graph.results")?.getattr(self.0)?.call1(self.1.into_pyobject(py)?)
    }
}

fn vertex_values(vertices: &[u64], values: &[u64]) -> Instance<(Numbers, Numbers)> {
    let values = values.iter().map(|value| value.cast_signed()).collect();
    Instance("VertexValues", (Numbers::Unsigned(vertices.to_vec()), Numbers::Signed(values)))
}

#[pymethods]
impl Run {
    /// Takes part in a run over a cluster.
    #[staticmethod]
    #[pyo3(signature = (client, name, worker, workers, queries, progress))]
    fn join(
        client: &Client,
        name: String,
        worker: String,
        workers: u32,
        queries: Option<u32>,
        progress: Py<Progress>,
    ) -> PyResult<Self> {
        let run = silhouette_graph::Run::join(&client.connection()?, name, worker, workers);
        let run = run.on_progress(move |now| progress.get().set(now.published.into(), now.workers.into()));
        Ok(Self(Joined::Cluster(match queries {
            Some(queries) => run.with_queries(queries),
            None => run,
        })))
    }

    /// A run in memory, of one worker that has the whole graph.
    #[staticmethod]
    fn alone(name: String) -> Self {
        Self(Joined::Memory(Local::alone(name)))
    }

    fn degrees<'py>(&self, py: Python<'py>, partition: &Partition, epsilon: ExactEpsilon) -> Started<'py> {
        let (run, (graph, ledger)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let mut ledger = ledger.lock().await;
            let degrees = algorithms::degrees(&run, &graph, &mut ledger, epsilon.0).await?;
            let bins: Vec<_> = degrees.histogram().iter().map(|bin| (bin.from, bin.to, bin.vertices)).collect();
            let (vertices, values) = (graph.all_vertices().to_vec(), degrees.values().to_vec());
            let fields = (Numbers::Unsigned(vertices), Numbers::Signed(values), degrees.edges(), bins);
            Ok::<_, AlgorithmError>(Instance("Degrees", fields))
        })
    }

    fn core_numbers<'py>(
        &self,
        py: Python<'py>,
        partition: &Partition,
        epsilon: ExactEpsilon,
        releases: u32,
    ) -> Started<'py> {
        let (run, (graph, ledger)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let mut ledger = ledger.lock().await;
            let cores = algorithms::core_numbers(&run, &graph, &mut ledger, epsilon.0, releases).await?;
            Ok::<_, AlgorithmError>(vertex_values(graph.vertices(), &cores))
        })
    }

    fn published_core_numbers<'py>(
        &self,
        py: Python<'py>,
        partition: &Partition,
        epsilon: ExactEpsilon,
    ) -> Started<'py> {
        let (run, (graph, ledger)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let mut ledger = ledger.lock().await;
            let cores = algorithms::published_core_numbers(&run, &graph, &mut ledger, epsilon.0).await?;
            Ok::<_, AlgorithmError>(vertex_values(graph.all_vertices(), &cores))
        })
    }

    fn low_out_degree_order<'py>(&self, py: Python<'py>, partition: &Partition, epsilon: ExactEpsilon) -> Started<'py> {
        let (run, (graph, ledger)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let mut ledger = ledger.lock().await;
            algorithms::low_out_degree_order(&run, &graph, &mut ledger, epsilon.0).await.map(Numbers::Unsigned)
        })
    }

    fn densest_subgraph<'py>(&self, py: Python<'py>, partition: &Partition, epsilon: ExactEpsilon) -> Started<'py> {
        let (run, (graph, ledger)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let mut ledger = ledger.lock().await;
            let found = algorithms::densest_subgraph(&run, &graph, &mut ledger, epsilon.0).await?;
            Ok::<_, AlgorithmError>(Instance("DenseSubgraph", (Numbers::Unsigned(found.vertices), found.density)))
        })
    }

    fn triangles<'py>(&self, py: Python<'py>, partition: &Partition, epsilon: ExactEpsilon) -> Started<'py> {
        let (run, (graph, ledger)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let mut ledger = ledger.lock().await;
            algorithms::triangles(&run, &graph, &mut ledger, epsilon.0).await
        })
    }

    /// Makes one value for each vertex of the partition private.
    fn release<'py>(
        &self,
        py: Python<'py>,
        partition: &Partition,
        round: String,
        values: Vec<i64>,
        sensitivity: u64,
        epsilon: ExactEpsilon,
    ) -> Started<'py> {
        let (run, (_, ledger)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let sensitivity = Sensitivity::Same(sensitivity);
            ledger.lock().await.release(run.name(), &round, values, &sensitivity, epsilon.0).map(Private)
        })
    }

    fn publish<'py>(&self, py: Python<'py>, partition: &Partition, values: &Private) -> Started<'py> {
        let (run, (graph, _), values) = (self.0.clone(), partition.parts()?, values.0.clone());
        start(py, async move { run.publish(&graph, values).await })
    }

    /// The values of all vertices of the graph.
    fn all<'py>(&self, py: Python<'py>, partition: &Partition, round: String) -> Started<'py> {
        let (run, (graph, _)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let values = run.all(&graph, &round).await?;
            let fields = (Numbers::Unsigned(graph.all_vertices().to_vec()), Numbers::Signed(values));
            Ok::<_, ExchangeError>(Instance("VertexValues", fields))
        })
    }

    /// The values of each vertex's neighbours.
    fn neighbours<'py>(&self, py: Python<'py>, partition: &Partition, round: String) -> Started<'py> {
        let (run, (graph, _)) = (self.0.clone(), partition.parts()?);
        start(py, async move {
            let (offsets, values) = run.neighbours(&graph, &round).await?.into_parts();
            let offsets = offsets.into_iter().map(|offset| offset as i64).collect();
            Ok::<_, ExchangeError>(Instance("Neighbours", (Numbers::Signed(offsets), Numbers::Signed(values))))
        })
    }
}

#[pymethods]
impl Private {
    /// The round that the values are published in.
    #[getter]
    fn round(&self) -> &str {
        self.0.round()
    }

    #[getter]
    fn values(&self) -> Numbers {
        Numbers::Signed(self.0.values().to_vec())
    }
}
